<?php
// Uses the features of phpredis that shops use. `../features.rs` checks the output.

$env = getenv();
$client = new Redis();
$client->connect('127.0.0.1', (int) $env['PORT']);
$client->auth($env['ACCOUNT'] ? [$env['ACCOUNT'], $env['TOKEN']] : $env['TOKEN']);
$client->client('SETNAME', 'checkout');
echo 'name: ', $client->client('GETNAME'), "\n";
echo 'select: ', $client->select(0) ? 'OK' : 'failed', "\n";
$replies = $client->pipeline()
    ->rawCommand('SLUICE.RESERVE', 42, $env['ID'], 7, 1)
    ->rawCommand('SLUICE.CONFIRM', 42, $env['ID'])
    ->exec();
echo 'pipeline: ', implode(' ', array_column($replies, 0)), "\n";
if ($client->decr('stock') === false) {
    echo 'decr: ', $client->getLastError(), "\n";
}
try {
    $client->multi()->rawCommand('SLUICE.RESERVE', 42, $env['MULTI_ID'], 8, 1)->exec();
} catch (RedisException $error) {
    echo 'multi: ', $error->getMessage(), "\n";
    $client->discard();
}
echo 'json: ', $client->rawCommand('SLUICE.SHOW', 42, $env['ID'], 'JSON'), "\n";
