# Usage: perl client.pl Redis|Redis::Fast PORT... As client.js.
use strict;
use Redis;
use Redis::Fast;

my $library = shift;
my $client = $library->new(sentinels => [map {"127.0.0.1:$_"} @ARGV], service => "dunlin", reconnect => 10);
$| = 1;
while (my $key = <STDIN>) {
    chomp $key;
    print eval { lc $client->set($key, 1) } // $@ =~ s/\n/ /gr, "\n";
}
