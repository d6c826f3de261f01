# Usage: perl client.pl PORT... As client.js, for Redis.pm.
use strict;
use Redis;

my $client = Redis->new(sentinels => [map {"127.0.0.1:$_"} @ARGV], service => "dunlin", reconnect => 10);
$| = 1;
while (my $key = <STDIN>) {
    chomp $key;
    print eval { lc $client->set($key, 1) } // $@ =~ s/\n/ /gr, "\n";
}
