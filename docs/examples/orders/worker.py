"""An order queue with a failover bug. See docs/programs.md."""

import os
import sys
import threading
import time

import valkey

FAILOVER_ERRORS = (valkey.ConnectionError, valkey.TimeoutError)


def connect(name: str) -> valkey.Valkey:
    """Returns a client that asks the Sentinels for the primary whenever it connects."""
    addresses = (address.split(":") for address in os.environ["REBOUND_SENTINELS"].split(","))
    sentinel = valkey.Sentinel([(host, int(port)) for host, port in addresses], socket_timeout=2)
    return sentinel.master_for(os.environ["REBOUND_SERVICE"], client_name=name)


def ship_orders(db: valkey.Valkey) -> None:
    """Ships each order in the queue."""
    while True:
        try:
            if popped := db.blpop(["orders"], timeout=1):
                order = popped[1]
                time.sleep(0.05)  # Stands for a call to the warehouse.
                db.sadd("shipped", order)
        except FAILOVER_ERRORS:
            print("worker: no primary, reconnecting", flush=True)
            time.sleep(1)


def place_orders(db: valkey.Valkey, seconds: float) -> set[bytes]:
    """Places five orders a second, and returns those that the queue accepted."""
    accepted = set()
    for number in range(int(seconds * 5)):
        order = f"order-{number}".encode()
        try:
            db.rpush("orders", order)
            accepted.add(order)
        except FAILOVER_ERRORS:
            pass  # The customer sees an error, so the shop has promised nothing.
        time.sleep(0.2)
    return accepted


def main() -> None:
    """Runs a shop and a worker, and fails unless every accepted order was shipped."""
    threading.Thread(target=ship_orders, args=[connect("worker")], daemon=True).start()
    shop = connect("shop")
    accepted = place_orders(shop, float(os.environ["REBOUND_SECONDS"]))
    if missing := accepted.difference(shop.smembers("shipped")):
        sys.exit(f"accepted but never shipped: {b', '.join(sorted(missing)).decode()}")


if __name__ == "__main__":
    main()
