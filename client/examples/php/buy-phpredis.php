<?php
// Buys one pair of SNK-AIR-42 for Ada with phpredis. See docs/start/from-redis.md.

const ATTEMPTS = 5;

function connect(): Redis
{
    $url = parse_url(getenv('SLUICE_REDIS_URL') ?: 'redis://127.0.0.1:7379');
    $host = ($url['scheme'] === 'rediss' ? 'tls://' : '') . $url['host'];
    $client = new Redis();
    $client->connect($host, $url['port'], 5);
    $client->setOption(Redis::OPT_READ_TIMEOUT, 5);
    if (getenv('SLUICE_TOKEN')) {
        $client->auth(getenv('SLUICE_TOKEN'));
    }
    return $client;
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
    for ($attempt = 1; ; $attempt++) {
        try {
            $client ??= connect();
            // For an error with the code ERR, phpredis returns false and does not throw.
            $reply = $client->rawCommand(...$command);
            if (!$reply) {
                throw new RedisException($client->getLastError() ?? 'no reply');
            }
            return fields($reply);
        } catch (RedisException $error) {
            // The same class reports lost connections, and errors of the server with their code.
            $code = preg_match('/^([A-Z_]+) /', $error->getMessage(), $found) ? $found[1] : null;
            $mayRetry = in_array($code, [null, 'UNAVAILABLE', 'OUTCOME_UNKNOWN'], true);
            if ($attempt === ATTEMPTS || !$mayRetry) {
                throw $error;
            }
            $client = null;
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
