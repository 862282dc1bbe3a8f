<?php
// Sends commands through Sentinel with predis.
error_reporting(E_ERROR);
require 'Predis/Autoloader.php';
Predis\Autoloader::register();

$options = ['timeout' => 1, 'read_write_timeout' => 3, 'password' => getenv('SLUICE_TOKEN') ?: null];
if ($ca = getenv('SLUICE_TRUST')) {
    $options += ['scheme' => 'tls', 'ssl' => ['cafile' => $ca]];
}
$sentinels = [];
foreach (array_slice($argv, 1) as $node) {
    [$host, $port] = explode(':', $node);
    // Version 1 would drop the password from an array or a URL.
    $sentinels[] = new Predis\Connection\Parameters(['host' => $host, 'port' => $port] + $options);
}
$settings = ['replication' => 'sentinel', 'service' => 'mymaster', 'parameters' => $options];

while ($line = fgets(STDIN)) {
    $words = explode(' ', trim($line));
    try {
        $master ??= new Predis\Client($sentinels, $settings);
        $replica ??= new Predis\Client($sentinels, $settings);
        echo $words[0] == 'GET' ? $replica->get($words[1]) : implode(' ', (array) $master->executeRaw($words)), "\n";
    } catch (Predis\PredisException $error) {
        // A client never asks a Sentinel again that has failed once.
        $master = $replica = null;
        echo json_encode($error->getMessage()), "\n";
    }
}
