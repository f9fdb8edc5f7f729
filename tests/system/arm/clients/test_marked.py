"""The marked test that compare.py runs in the Arm guest."""

import pytest
import redis
from rebound_valkey import Rebound


@pytest.mark.rebound("sentinel")
def test_an_order_survives_a_crash(rebound: Rebound) -> None:
    sentinel = redis.Sentinel(rebound.sentinels, socket_timeout=1)
    first_primary = sentinel.discover_master(rebound.service)
    sentinel.master_for(rebound.service).rpush("orders", "book")

    rebound.failover("crash")
    rebound.wait_recovered()

    assert sentinel.discover_master(rebound.service) != first_primary
    assert sentinel.master_for(rebound.service).lrange("orders", 0, -1) == [b"book"]
