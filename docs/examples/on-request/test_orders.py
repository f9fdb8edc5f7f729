import pytest
import valkey
from rebound_valkey import Rebound


@pytest.mark.rebound("sentinel", max_outage="10s")
def test_no_order_is_lost(rebound: Rebound) -> None:
    sentinel = valkey.Sentinel(rebound.sentinels, socket_timeout=1)
    db = sentinel.master_for(rebound.service)
    db.rpush("orders", "book")
    rebound.failover("crash")
    rebound.wait_recovered()
    assert db.lrange("orders", 0, -1) == [b"book"]
