"""Writes five times a second with the client of follower.py, and logs in the style of its argument.

Every style but `sticky` and `hasty` belongs to a correct program. The last line has its own counts.
"""

import itertools
import os
import random
import string
import sys
import time

from follower import Client

STYLE = sys.argv[1]
START = time.monotonic()

# For each style, the lines about a success, a failed attempt and the first success after that.
LINES = {
    "plain": ("{now} INFO saved {id}", "{now} WARNING attempt {n} failed, retrying", "reconnected"),
    "json": (
        '{{"level":30,"time":{now},"id":"{id}","msg":"saved"}}',
        '{{"level":50,"time":{now},"err":"connection refused","msg":"write failed"}}',
        '{{"level":30,"time":{now},"err":null,"msg":"back"}}',
    ),
    "colours": ("\x1b[32mok\x1b[0m {id}", "\x1b[31mERROR\x1b[0m no primary", "\x1b[32mback\x1b[0m"),
    "names": ("served {name} in {n}ms", "could not serve {name}, will retry", "served {name} late"),
    "trace": ("done {n}", "Traceback (most recent call last):\n  File a\nOSError: {n}", "resumed"),
    "stats": ("stats ok={n} errors={errors}", "timeout {n}", "stats ok={n} errors={errors}"),
    "rare": ("order {n}", "level=warn msg=unavailable retry=true", "level=info msg=recovered"),
    "sticky": ("ok {n}", "", "ok {n}"),
    "hasty": ("ok {n}", "", "ok {n}"),
}


def log(index, number, failures):
    line = LINES[STYLE][index].format(
        now=f"{time.time():.3f}",
        n=number,
        id=f"{random.getrandbits(32):08x}-beef-1",
        name="".join(random.choices(string.ascii_lowercase, k=7)),
        errors={"ConnectionError": failures} if failures else {},
    )
    print(line, flush=True)


def main():
    client = Client()
    failures = 0
    wrong = 0
    first_peer = None

    for number in itertools.count():
        if time.monotonic() - START > float(os.environ["REBOUND_SECONDS"]):
            break

        before = failures
        while client.send(f"SET order:{{a}} {number}") is None:
            failures += 1
            log(1, number, failures)
            time.sleep(0.2)
        log(2 if failures > before else 0, number, failures)

        # This error needs no fault, but first occurs after the end of the control run.
        if STYLE == "rare" and number >= 50 and number % 10 == 0:
            print(f"ERROR order {number} was rejected: bad card", flush=True)

        # These two mishandle a new connection, which the traffic does not show.
        first_peer = first_peer or client.link
        if client.link is not first_peer and (STYLE == "sticky" or (STYLE, wrong) == ("hasty", 0)):
            wrong += 1
            print(f"error: the scan found {number % 7} of 10 items", flush=True)
        time.sleep(0.2)

    print("wrong scans", wrong)


main()
