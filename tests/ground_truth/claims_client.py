"""The program of `claims.py`. Each task is a thread with its own connection, key and habits.

    python3 -S claims_client.py TASK… [/ TASK…]…

`/` separates processes, and README.md describes a task. Each process ends by printing its calls as
lines of numbers, which Rebound does not take for messages.
"""

import _thread
import os
import sys
import time

from wire import MODE, TAGS, Connection, ask_for_primary, key, parse_address

# The seconds for which a process waits for its tasks after the load.
GRACE = 1.5
SLEEP_AFTER_ERROR = 5
CALLS_BETWEEN_RESTS = 8

if MODE == "standalone":
    SEEDS = ["{REBOUND_HOST}:{REBOUND_PORT}".format_map(os.environ)]
else:
    SEEDS = os.environ["REBOUND_SENTINELS" if MODE == "sentinel" else "REBOUND_NODES"].split(",")
LOAD_ENDS = time.monotonic() + float(os.environ["REBOUND_SECONDS"])

# Each call is its task's number, its start, its end or -1, its success and its database.
calls: list[list] = []


def find_replica(seed: tuple[str, int], shard: int) -> tuple[str, int]:
    """Returns the last node of the shard, which is its primary if it has no replica."""
    for first, last, *nodes in Connection(seed).call("CLUSTER", "SLOTS"):
        if int(first) <= TAGS[shard][1] <= int(last):
            return nodes[-1][0], int(nodes[-1][1])
    raise ConnectionError("the slot has no owner")


def end_process() -> None:
    lines = [" ".join(map(str, call)) for call in calls]
    print("\n".join([*lines, f"{time.monotonic()}"]), flush=True)
    os._exit(0)


class Task:
    def __init__(self, text: str) -> None:
        number, self.name, self.work, self.recovery, self.setup, period, rest, shard = text.split(",")
        self.number = int(number)
        self.period = float(period)
        self.rest = float(rest)
        self.shard = int(shard)

        self.seeds = list(SEEDS)
        self.connection: Connection | None = None
        self.first_address: tuple[str, int] | None = None
        self.has_set_up = False
        self.database = 0
        self.is_running = _thread.allocate_lock()
        self.is_running.acquire()

    def find_server(self) -> tuple[str, int]:
        if self.recovery == "stays" and self.first_address:
            return self.first_address

        self.seeds.append(self.seeds.pop(0))
        find = find_replica if self.setup.startswith("readonly") else ask_for_primary
        return find(parse_address(self.seeds[-1]), self.shard)

    def connect(self) -> Connection:
        connection = Connection(self.find_server())
        self.first_address = self.first_address or parse_address(connection.node)
        self.database = 0
        timeout = 2.5 if self.work == "consume" else 1
        connection.socket.settimeout(None if self.recovery == "hangs" else timeout)

        if self.setup == "select" or (self.setup == "select-once" and not self.has_set_up):
            connection.call("SELECT", 1)
            self.database = 1
        if self.setup == "readonly" or (self.setup == "readonly-once" and not self.has_set_up):
            connection.call("READONLY")
        self.has_set_up = True
        return connection

    def send(self, count: int) -> None:
        self.connection = self.connection or self.connect()

        # This task moves to the next database every few calls, on purpose.
        wanted = (1 + count // 12) % 3
        if self.setup == "rotates" and self.database != wanted:
            self.connection.call("SELECT", wanted)
            self.database = wanted

        own_key = key(self.shard, self.name)
        if self.work == "read":
            self.connection.call("GET", own_key)
        elif self.work == "consume":
            self.connection.call("BLPOP", own_key, 1)
        else:
            self.connection.call("SET", own_key, count)

    def call(self, count: int) -> bool:
        entry = [self.number, time.monotonic(), -1, 0, 0]
        calls.append(entry)
        try:
            self.send(count)
        except OSError:
            self.connection = None
            entry[2] = time.monotonic()
            os.write(1, f"{self.name} failed: the database did not serve this call\n".encode())
            return False

        entry[2:] = time.monotonic(), 1, self.database
        return True

    def run(self) -> None:
        count = 0
        while time.monotonic() < LOAD_ENDS:
            is_served = self.call(count)
            count += 1
            if not is_served and self.recovery == "exits":
                end_process()
            if self.work == "mark" or (not is_served and self.recovery == "dies"):
                break

            pause = self.period
            if not is_served and self.recovery == "sleeps":
                pause = SLEEP_AFTER_ERROR
            elif self.rest and count % CALLS_BETWEEN_RESTS == 0:
                pause = self.rest
            time.sleep(max(0, min(pause, LOAD_ENDS - time.monotonic())))
        self.is_running.release()


def run_process(words: list[str]) -> None:
    tasks = [Task(word) for word in words]
    for task in tasks:
        _thread.start_new_thread(task.run, ())
        time.sleep(0.03)
    for task in tasks:
        task.is_running.acquire(timeout=max(0, LOAD_ENDS + GRACE - time.monotonic()))
    end_process()


def main() -> None:
    processes = [text.split() for text in " ".join(sys.argv[1:]).split("/")]
    if len(processes) == 1:
        run_process(processes[0])

    for words in processes:
        if os.fork() == 0:
            run_process(words)
        time.sleep(0.11)
    for _ in processes:
        os.wait()


if __name__ == "__main__":
    main()
