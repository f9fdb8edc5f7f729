<?php
// phpredis in a failover: SET and GET in turn, each reported to REBOUND_CALLS.
declare(strict_types=1);

function connect(float $timeout = 0, float $read_timeout = 0): Redis|RedisCluster
{
    $node = [getenv('REBOUND_HOST'), (int) getenv('REBOUND_PORT')];
    if (getenv('REBOUND_MODE') === 'cluster') {
        return new RedisCluster(null, [implode(':', $node)], $timeout, $read_timeout);
    }
    $client = new Redis();
    $client->connect($node[0], $node[1], $timeout, null, 0, $read_timeout);
    return $client;
}

$calls = fopen(getenv('REBOUND_CALLS') ?: '/dev/null', 'a');
$note = fn (mixed ...$line) => fwrite($calls, json_encode(['call' => 1, ...$line]) . "\n");
$client = connect(...json_decode(getenv('SETTINGS') ?: '{}', true));
$end = microtime(true) + (float) getenv('REBOUND_SECONDS');
for ($number = 0; microtime(true) < $end; $number++) {
    [$key, $writes] = ['key:' . intdiv($number, 2), $number % 2 === 0];
    $note(kind: $writes ? 'write' : 'read', key: $key);
    try {
        $client->clearLastError();
        $reply = $writes ? $client->set($key, $key) : $client->get($key);
        // Some errors give false, as a missing key does.
        if ($reply === false && ($writes || $client->getLastError() !== null)) {
            throw new RedisException($client->getLastError() ?? 'SET returned false');
        } elseif ($reply !== false && $reply !== ($writes ?: $key)) {
            throw new LogicException("$key got the reply " . var_export($reply, true));
        }
        $note(ok: true);
    } catch (RedisException | RedisClusterException $error) {
        $note(error: $error->getMessage());
    }
    usleep(10_000);
}
