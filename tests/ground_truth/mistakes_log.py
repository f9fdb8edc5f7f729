"""The log of `mistakes_client.py`, and the harm that it shows. Times are in seconds since the start of a run."""

import math
from collections import Counter
from dataclasses import dataclass, field

# A program's monotonic clock at the start of a run.
CLOCK_AT_START = 86400
# A shard whose calls have failed for this many seconds at the end has not recovered.
LONG_FAILURE = 12
REDIRECTS = ("-MOVED ", "-ASK ", "-REDIRECT ")
MASK = "${REBOUND_PASSWORD}"
DATA_COMMANDS = ("SET", "GET", "RPUSH")


@dataclass(eq=False)
class Dial:
    at: float
    address: str
    # `connected`, or the name of an exception.
    outcome: str = "waiting"
    database: int = 0


@dataclass(eq=False)
class Request:
    at: float
    dial: Dial
    words: list[str]
    # The names of the commands that were sent with it, including its own.
    batch: list[str]
    # The reply's first line, or None if the program did not read one.
    reply: str | None = None
    # The reply's values.
    values: list[str] = field(default_factory=list)


@dataclass
class Call:
    start: float
    shard: int
    end: float = math.inf
    result: str | None = None
    error: str | None = None
    requests: list[Request] = field(default_factory=list)

    def redirects(self) -> list[Request]:
        return [request for request in self.requests if (request.reply or "").startswith(REDIRECTS)]


def take_value(lines: list[str]) -> list[str]:
    """Removes one RESP2 value from the start of `lines`, and returns its lines."""
    head = lines.pop(0)
    if head[0] == "*":
        return [head, *(line for _ in range(int(head[1:])) for line in take_value(lines))]
    return [head, lines.pop(0)] if head[0] == "$" and head != "$-1" else [head]


def parse_values(data: str) -> list[list[str]]:
    # Rebound masks the password in a kept file, also where it is in hexadecimal.
    data = data.replace(MASK, MASK.encode().hex())
    lines = bytes.fromhex(data).decode().split("\r\n")[:-1]
    values = []
    while lines:
        values.append(take_value(lines))
    return values


class WireLog:
    def __init__(self, text: str) -> None:
        self.dials: dict[str, Dial] = {}
        self.requests: list[Request] = []
        self.calls: list[Call] = []
        self.mistakes: list[float] = []
        self.end = 0.0
        for line in text.splitlines():
            clock, event, subject, detail = line.split(" ", 3)
            self.end = float(clock) - CLOCK_AT_START
            self.add(self.end, event, subject, detail)

    def add(self, at: float, event: str, subject: str, detail: str) -> None:
        if event == "dial":
            self.dials[subject] = Dial(at, detail)
        elif event == "connected":
            self.dials[subject].outcome = event
            self.dials[subject].address = detail
        elif event == "unreached":
            self.dials[subject].outcome = detail
        elif event == "sent":
            commands = [value[2::2] for value in parse_values(detail)]
            batch = [words[0] for words in commands]
            requests = [Request(at, self.dials[subject], words, batch) for words in commands]
            self.requests += requests
            self.calls[-1].requests += requests
        elif event == "received":
            for value in parse_values(detail):
                self.add_reply(self.dials[subject], value)
        elif event == "call":
            self.calls.append(Call(at, int(subject)))
        elif event == "served":
            self.calls[-1].end = at
            self.calls[-1].result = detail
        elif event == "failed":
            self.calls[-1].end = at
            self.calls[-1].error = bytes.fromhex(detail).decode()
        elif event == "mistake":
            self.mistakes.append(at)

    def add_reply(self, dial: Dial, lines: list[str]) -> None:
        request = next(request for request in self.calls[-1].requests if request.dial is dial and not request.reply)
        request.reply = lines[0]
        request.values = [line for line in lines if line[:1] not in ("*", "$")]
        if request.words[0] == "SELECT" and request.reply == "+OK":
            dial.database = int(request.words[1])

    def data_requests(self, start: float, end: float) -> list[Request]:
        return [
            request for request in self.requests if request.words[0] in DATA_COMMANDS and start <= request.at <= end
        ]

    def dials_between(self, start: float, end: float) -> list[Dial]:
        return [dial for dial in self.dials.values() if start <= dial.at <= end]

    def evidence(self, shown_by: str) -> list[Dial | Request]:
        """Returns the event that shows each of the program's mistakes."""
        direction, kind = shown_by.split(" ", 1)
        events = {
            "dial": list(self.dials.values()),
            "request": self.requests,
            "data request": self.data_requests(0, self.end),
        }[kind]

        found: list[Dial | Request] = []
        for at in self.mistakes:
            if direction == "next":
                found += [event for event in events if event.at >= at][:1]
            else:
                found += [event for event in events if event.at <= at][-1:]
        return found

    def errors(self) -> Counter[str]:
        return Counter(call.error for call in self.calls if call.error)

    def last_served(self, shard: int) -> float:
        return max((call.end for call in self.calls if call.shard == shard and call.result), default=0)

    def unrecovered_shards(self) -> set[int]:
        return {call.shard for call in self.calls if self.last_served(call.shard) < self.end - LONG_FAILURE}

    def harm(self, expects_database: bool) -> str | None:
        """Returns the harm that a mistake did. The correct client has none of these."""
        if self.unrecovered_shards():
            return "it never recovers"

        for call in self.calls:
            redirects = Counter((request.dial.address, request.reply) for request in call.redirects())
            if any(count > 1 for count in redirects.values()):
                return "a call is redirected in a loop"
            if call.error and redirects and any(call.start <= at <= call.end for at in self.mistakes):
                return "a redirected call fails"
            if call.result == "2":
                return "a push is executed twice"
            if expects_database and call.result and call.requests[-1].dial.database == 0:
                return "a call is served by another database"
        return None
