<?php
// Uses the features of Predis that shops use. `../features.rs` checks the output.

require 'Predis/autoload.php';

use Predis\Command\RawCommand;

$env = getenv();
$login = array_filter(['username' => $env['ACCOUNT'], 'password' => $env['TOKEN']]);
$client = new Predis\Client(['host' => '127.0.0.1', 'port' => $env['PORT']] + $login);
$client->client('SETNAME', 'checkout');
echo 'name: ', $client->client('GETNAME'), "\n";
echo 'select: ', $client->select(0), "\n";
$pipeline = $client->pipeline();
$pipeline->executeCommand(RawCommand::create('SLUICE.RESERVE', 42, $env['ID'], 7, 1));
$pipeline->executeCommand(RawCommand::create('SLUICE.CONFIRM', 42, $env['ID']));
echo 'pipeline: ', implode(' ', array_column($pipeline->execute(), 0)), "\n";
try {
    $client->decr('stock');
} catch (Predis\Response\ServerException $error) {
    echo 'decr: ', $error->getMessage(), "\n";
}
try {
    $reserve = RawCommand::create('SLUICE.RESERVE', 42, $env['MULTI_ID'], 8, 1);
    $client->transaction(fn ($transaction) => $transaction->executeCommand($reserve));
} catch (Predis\PredisException $error) {
    echo 'multi: ', $error->getMessage(), "\n";
}
echo 'json: ', $client->executeRaw(['SLUICE.SHOW', 42, $env['ID'], 'JSON']), "\n";
