<?php
// Buys one unit of product 42 for user 7 with phpredis. See docs/start/from-redis.md.

const ATTEMPTS = 5;

// Returns a UUIDv7: the time in milliseconds, and then random bits.
function newId(): string
{
    $time = (int) (microtime(true) * 1000);
    $random = [random_int(0, 0xfff), random_int(8, 11), random_int(0, 2 ** 60 - 1)];
    return sprintf('%012x7%03x%x%015x', $time, ...$random);
}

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

// Sends a command until it has an outcome, and returns the status. Each attempt has the same id, so
// the command takes effect only once.
function call(string|int ...$command): string
{
    static $client = null;
    for ($attempt = 1; ; $attempt++) {
        try {
            $client ??= connect();
            // For an error with the code ERR, phpredis returns false and does not throw.
            $reply = $client->rawCommand(...$command);
            return $reply[0] ?? throw new RedisException($client->getLastError() ?? 'no reply');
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
