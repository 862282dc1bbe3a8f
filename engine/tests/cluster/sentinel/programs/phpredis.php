<?php
// Sends commands through Sentinel with phpredis, which leaves the search to the application.
error_reporting(E_ERROR);

function connect(string $host, int $port): Redis
{
    [$client, $ca] = [new Redis(), getenv('SLUICE_TRUST')];
    $client->connect($ca ? "tls://$host" : $host, $port, 1, null, 0, 3, $ca ? ['stream' => ['cafile' => $ca]] : []);
    if ($token = getenv('SLUICE_TOKEN')) {
        $client->auth($token);
    }
    return $client;
}

function connect_to_master(array $sentinels): Redis
{
    foreach ($sentinels as $node) {
        [$host, $port] = explode(':', $node);
        try {
            // Before version 6, RedisSentinel has no options for TLS.
            $master = getenv('SLUICE_TRUST')
                ? connect($host, $port)->rawCommand('SENTINEL', 'get-master-addr-by-name', 'mymaster')
                : (new RedisSentinel($host, $port, 1, null, 0, 1))->getMasterAddrByName('mymaster');
            if ($master) {
                return connect(...$master);
            }
        } catch (RedisException) {
            continue;
        }
    }
    throw new RedisException('no master');
}

while ($line = fgets(STDIN)) {
    try {
        $client ??= connect_to_master(array_slice($argv, 1));
        echo implode(' ', (array) $client->rawCommand(...explode(' ', trim($line)))), "\n";
    } catch (RedisException $error) {
        $client = null;
        echo json_encode($error->getMessage()), "\n";
    }
}
