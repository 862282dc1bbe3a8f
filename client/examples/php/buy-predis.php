<?php
// Buys one unit of product 42 for user 7 with Predis. See docs/start/from-redis.md.

// With Composer, require 'vendor/autoload.php' instead.
require 'Predis/autoload.php';

const ATTEMPTS = 5;

// Returns a UUIDv7: the time in milliseconds, and then random bits.
function newId(): string
{
    $time = (int) (microtime(true) * 1000);
    $random = [random_int(0, 0xfff), random_int(8, 11), random_int(0, 2 ** 60 - 1)];
    return sprintf('%012x7%03x%x%015x', $time, ...$random);
}

function connect(): Predis\Client
{
    $parameters = ['timeout' => 5, 'read_write_timeout' => 5];
    if (getenv('SLUICE_TOKEN')) {
        $parameters['password'] = getenv('SLUICE_TOKEN');
    }
    $url = getenv('SLUICE_REDIS_URL') ?: 'redis://127.0.0.1:7379';
    return new Predis\Client($url, ['parameters' => $parameters]);
}

// Sends a command until it has an outcome, and returns the status. Each attempt has the same id, so
// the command takes effect only once.
function call(string|int ...$command): string
{
    static $client = null;
    $client ??= connect();
    for ($attempt = 1; ; $attempt++) {
        try {
            // executeRaw returns an error of the server as a string, and does not throw.
            $reply = $client->executeRaw($command, $isError);
            if (!$isError) {
                return $reply[0];
            }
            if ($attempt === ATTEMPTS || !preg_match('/^(UNAVAILABLE|OUTCOME_UNKNOWN) /', $reply)) {
                throw new Exception($reply);
            }
        } catch (Predis\CommunicationException $error) {
            if ($attempt === ATTEMPTS) {
                throw $error;
            }
        }
        usleep(100_000 * $attempt);
    }
}

[$product, $user] = [42, 7];
$id = newId();
$status = call('SLUICE.RESERVE', $product, $id, $user, 1);
switch ($status) {
    case 'reserved':
        break;
    case 'insufficient':
    case 'sold_out':
        throw new Exception('no unit is free');
    default:
        throw new Exception("refused: $status");
}

// The user pays here. If the payment fails, send SLUICE.CANCEL instead.
$status = call('SLUICE.CONFIRM', $product, $id);
if ($status !== 'confirmed') {
    throw new Exception("refund the payment: $status");
}
echo "bought with the id $id\n";
