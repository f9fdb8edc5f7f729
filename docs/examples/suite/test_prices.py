"""A cache in front of PostgreSQL. See docs/programs.md."""

import contextlib
import os

import psycopg
import valkey

cache = valkey.Valkey(os.environ["REBOUND_HOST"], int(os.environ["REBOUND_PORT"]), socket_timeout=1)
database = psycopg.connect(autocommit=True)


def price(item: int) -> int:
    with contextlib.suppress(valkey.ValkeyError):
        if cached := cache.get(f"price:{item}"):
            return int(cached)
    (cents,) = database.execute("SELECT cents FROM prices WHERE item = %s", [item]).fetchone()
    cache.set(f"price:{item}", cents)  # The bug: this call can fail too.
    return int(cents)


def test_a_price_is_the_same_when_it_is_cached() -> None:
    database.execute("CREATE TEMP TABLE prices AS SELECT 7 AS item, 250 AS cents")
    assert [price(7), price(7)] == [250, 250]
