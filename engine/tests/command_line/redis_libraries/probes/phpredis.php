<?php
// Uses the features of phpredis that shops use. `../thorough/features.rs` checks the output.

$env = getenv();
$client = new Redis();
$client->connect('127.0.0.1', (int) $env['PORT']);
$client->auth($env['ACCOUNT'] ? [$env['ACCOUNT'], $env['TOKEN']] : $env['TOKEN']);
$client->client('SETNAME', 'checkout');
echo 'name: ', $client->client('GETNAME'), "\n";
echo 'select: ', $client->select(0) ? 'OK' : 'failed', "\n";
$replies = $client->pipeline()
    ->rawCommand('SLUICE.CART', $env['CART'], 'HOLD', 'ada', 'ITEM', 'SNK-AIR-42', '1')
    ->rawCommand('SLUICE.CART', $env['CART'], 'SHOW')
    ->exec();
echo 'pipeline: ', implode(' ', array_column($replies, 0)), "\n";
if ($client->decr('stock') === false) {
    echo 'decr: ', $client->getLastError(), "\n";
}
$hold = ['SLUICE.CART', $env['MULTI_CART'], 'HOLD', 'bob', 'ITEM', 'SNK-AIR-42', '1'];
try {
    $client->multi()->rawCommand(...$hold)->exec();
} catch (RedisException $error) {
    echo 'multi: ', $error->getMessage(), "\n";
    $client->discard();
}
echo 'json: ', $client->rawCommand('SLUICE.CART', $env['CART'], 'SHOW', 'JSON'), "\n";
