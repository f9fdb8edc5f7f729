"""redis-py in a failover of `rebound serve`."""

import redis

from application import HOST, MODE, PORT, SERVICE, run, sentinels

NAME = "redis-py"


def connect():
    if MODE == "cluster":
        return redis.RedisCluster(host=HOST, port=PORT, client_name=NAME)
    if MODE == "sentinel":
        sentinel = redis.Sentinel(sentinels(), sentinel_kwargs={"client_name": NAME})
        return sentinel.master_for(SERVICE, client_name=NAME)
    return redis.Redis(host=HOST, port=PORT, client_name=NAME)


run(connect())
