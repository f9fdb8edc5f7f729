import pytest
import valkey
from rebound_valkey import Rebound

FAILOVERS = ["planned", "crash", "silent-host", "frozen-primary", "restart"]


def connect(rebound: Rebound) -> valkey.Valkey:
    sentinel = valkey.Sentinel(rebound.sentinels, socket_timeout=1)
    return sentinel.master_for(rebound.service, retry_on_timeout=True)


@pytest.mark.parametrize("failover", FAILOVERS)
def test_no_order_is_lost(rebound: Rebound, failover: str) -> None:
    db = connect(rebound)
    db.rpush("orders", "book")
    rebound.failover(failover)
    rebound.wait_recovered()
    assert db.lrange("orders", 0, -1) == [b"book"]


@pytest.mark.parametrize("failover", FAILOVERS)
def test_a_lock_is_kept(rebound: Rebound, failover: str) -> None:
    rebound.failover(failover, after="SET lock:*")
    assert connect(rebound).set("lock:book", "first", nx=True)
    rebound.wait_recovered()
    assert not connect(rebound).set("lock:book", "second", nx=True)
