<?php
// Buys one pair of SNK-AIR-42 for Ada with Predis. See docs/start/from-redis.md.

// With Composer, require 'vendor/autoload.php' instead.
require 'Predis/autoload.php';

const ATTEMPTS = 5;

function connect(): Predis\Client
{
    $parameters = ['timeout' => 5, 'read_write_timeout' => 5];
    if (getenv('SLUICE_TOKEN')) {
        $parameters['password'] = getenv('SLUICE_TOKEN');
    }
    $url = getenv('SLUICE_REDIS_URL') ?: 'redis://127.0.0.1:7379';
    return new Predis\Client($url, ['parameters' => $parameters]);
}

// A reply is the status, and then the name and the value of each field.
function fields(array $reply): array
{
    return ['status' => $reply[0]] + array_column(array_chunk(array_slice($reply, 1), 2), 1, 0);
}

// Sends a command until it has an outcome, and returns the fields of the reply with its `status`.
// A repeated hold or settle has no further effect.
function call(string|int ...$command): array
{
    static $client = null;
    $client ??= connect();
    for ($attempt = 1; ; $attempt++) {
        try {
            // executeRaw returns an error of the server as a string, and does not throw.
            $reply = $client->executeRaw($command, $isError);
            if (!$isError) {
                return fields($reply);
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

$cart = bin2hex(random_bytes(16));
$hold = call('SLUICE.CART', $cart, 'HOLD', 'ada', 'ITEM', 'SNK-AIR-42', 1, 'TAG', 0);
switch ($hold['status']) {
    case 'reserved':
        break;
    case 'insufficient':
    case 'sold_out':
        throw new Exception('no unit is free');
    default:
        throw new Exception("refused: {$hold['status']}");
}

// Ada pays here, with the reference as the idempotency key. Your provider names the payment.
$payment = "pay-$cart";
$status = call('SLUICE.PAYMENT', $hold['reference'], 'SETTLE', $payment)['status'];
if ($status === 'refund') {
    throw new Exception("refund the payment $payment");
}
if ($status !== 'sold') {
    throw new Exception("staff must decide about $payment: $status");
}
echo "bought the cart $cart\n";
