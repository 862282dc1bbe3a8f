<?php
// Uses the features of Predis that shops use. `../thorough/features.rs` checks the output.

require 'Predis/autoload.php';

use Predis\Command\RawCommand;

$env = getenv();
$login = array_filter(['username' => $env['ACCOUNT'], 'password' => $env['TOKEN']]);
$client = new Predis\Client(['host' => '127.0.0.1', 'port' => $env['PORT']] + $login);
$client->client('SETNAME', 'checkout');
echo 'name: ', $client->client('GETNAME'), "\n";
echo 'select: ', $client->select(0), "\n";
$hold = fn ($cart, $user) =>
    RawCommand::create('SLUICE.CART', $cart, 'HOLD', $user, 'ITEM', 'SNK-AIR-42', '1');
$pipeline = $client->pipeline();
$pipeline->executeCommand($hold($env['CART'], 'ada'));
$pipeline->executeCommand(RawCommand::create('SLUICE.CART', $env['CART'], 'SHOW'));
echo 'pipeline: ', implode(' ', array_column($pipeline->execute(), 0)), "\n";
try {
    $client->decr('stock');
} catch (Predis\Response\ServerException $error) {
    echo 'decr: ', $error->getMessage(), "\n";
}
try {
    $command = $hold($env['MULTI_CART'], 'bob');
    $client->transaction(fn ($transaction) => $transaction->executeCommand($command));
} catch (Predis\PredisException $error) {
    echo 'multi: ', $error->getMessage(), "\n";
}
echo 'json: ', $client->executeRaw(['SLUICE.CART', $env['CART'], 'SHOW', 'JSON']), "\n";
