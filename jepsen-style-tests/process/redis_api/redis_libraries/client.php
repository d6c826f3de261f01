<?php
// Usage: php client.php PORT... As client.js, for Predis.
error_reporting(E_ERROR);
require "Predis/Autoloader.php";
Predis\Autoloader::register();

$sentinels = array_map(fn($port) => "tcp://127.0.0.1:$port?timeout=10", array_slice($argv, 1));
$client = new Predis\Client($sentinels, ["replication" => "sentinel", "service" => "dunlin"]);
while ($key = fgets(STDIN)) {
    try {
        echo strtolower($client->set(trim($key), 1)), "\n";
    } catch (Predis\PredisException $error) {
        echo json_encode($error->getMessage()), "\n";
    }
}
