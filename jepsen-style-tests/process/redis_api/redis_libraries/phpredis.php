<?php
// Usage: php phpredis.php PORT... As client.js. phpredis leaves it to the program to try the next sentinel.
error_reporting(E_ERROR);

$ports = array_slice($argv, 1);
while ($key = fgets(STDIN)) {
    try {
        $master = (new RedisSentinel("127.0.0.1", (int) $ports[0]))->master("dunlin") ?: throw new RedisException("no master");
        $client = new Redis();
        $client->connect($master["ip"], (int) $master["port"]);
        echo $client->set(trim($key), 1) ? "ok" : json_encode($client->getLastError()), "\n";
    } catch (RedisException $error) {
        $ports[] = array_shift($ports);
        echo json_encode($error->getMessage()), "\n";
    }
}
