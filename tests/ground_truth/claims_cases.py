"""The random programs of `claims.py`, and their logs. Times are in seconds since the start of a run."""

import math
import random
import re
from collections import Counter
from dataclasses import dataclass

NAMES = ["checkout", "metrics", "janitor", "mailer", "search", "billing"]
COMMANDS = {"write": "SET", "mark": "SET", "read": "GET", "consume": "BLPOP"}
FAULTY_RECOVERIES = ["dies", "exits", "stays", "sleeps", "hangs"]
FAILOVERS = {
    "dns": ["crash", "crash", "planned", "silent-host", "restart", "frozen-primary"],
    "sentinel": ["crash", "crash", "planned", "silent-host", "client-partition"],
    "cluster": ["crash", "crash", "planned", "silent-host", "client-partition"],
}


@dataclass(frozen=True)
class Task:
    number: int
    process: int
    work: str
    recovery: str
    setup: str
    period: float
    rest: float
    shard: int

    @property
    def name(self) -> str:
        return NAMES[self.number]

    @property
    def writes(self) -> bool:
        return self.work != "read"

    def sends(self, request: str) -> bool:
        return request.startswith(COMMANDS[self.work]) and request.endswith(self.name)

    def is_like(self, other: "Task") -> bool:
        return (self.process, self.writes, self.shard) == (other.process, other.writes, other.shard)

    def __str__(self) -> str:
        fields = [self.number, self.name, self.work, self.recovery, self.setup]
        return ",".join(map(str, [*fields, self.period, self.rest, self.shard]))


@dataclass(frozen=True)
class Case:
    mode: str
    failover: str
    tasks: list[Task]

    def arguments(self) -> list[str]:
        words = []
        for task in self.tasks:
            if words and task.process != self.tasks[task.number - 1].process:
                words.append("/")
            words.append(str(task))
        return words


def generate(number: int) -> Case:
    chooser = random.Random(number)
    choose = chooser.choice
    mode = choose(["dns", "dns", "sentinel", "cluster"])
    share_of_faults = choose([0, 0.3, 0.6])

    tasks: list[Task] = []
    for process in range(choose([1, 1, 2, 3])):
        for _ in range(choose([1, 2])):
            # A program needs some regular work, at which a failover can be placed.
            work = choose(["write", "write", "read", "read", "consume", *(["mark"] * 2 if tasks else [])])
            is_faulty = chooser.random() < share_of_faults

            if mode != "cluster":
                setup = choose(["none", "none", "none", "select", "rotates", "select-once"])
            elif work == "read":
                setup = choose(["none", "readonly", "readonly", "readonly-once"])
            else:
                setup = "none"

            task = Task(
                number=len(tasks),
                process=process,
                work=work,
                recovery=choose(FAULTY_RECOVERIES) if is_faulty else "reconnects",
                setup=setup,
                period=choose([0.3, 0.5, 0.9]),
                rest=choose([0, 0, 0, 3.3]) if tasks else 0,
                shard=choose([0, 0, 1]) if mode == "cluster" else 0,
            )
            tasks.append(task)

    return Case(mode, choose(FAILOVERS[mode]), tasks)


@dataclass(frozen=True)
class Call:
    start: float
    # Infinite if it was still waiting when its process ended.
    end: float
    is_served: bool
    database: int


class TaskLog:
    """The calls of one task."""

    def __init__(self, task: Task, calls: list[Call], process_ends: float) -> None:
        self.task = task
        self.calls = calls
        self.process_ends = process_ends

    def service_time(self, call: Call) -> float:
        """A pop is served once a node blocks it, which is a second before it returns nothing."""
        return max(call.start, call.end - 1.2) if self.task.work == "consume" else call.end

    def is_prompt(self, call: Call) -> bool:
        return call.is_served and self.service_time(call) - call.start < 0.05

    def is_served_between(self, start: float, end: float) -> bool:
        served = [call for call in self.calls if call.is_served]
        return any(start < self.service_time(call) and call.end < end for call in served)

    def longest_period(self) -> float:
        pause = max(self.task.rest, self.task.period)
        return pause + 1 if self.task.work == "consume" else pause

    def has_stopped(self, load_ends: float) -> bool:
        """Returns whether its next call was overdue at the end, because it or its process had ended."""
        longest_pause = max(self.task.rest, self.task.period)
        return self.task.work != "mark" and self.calls[-1].end + longest_pause + 0.1 < load_ends

    def is_unserved_at_end(self, load_ends: float) -> bool:
        last = self.calls[-1]
        return not last.is_served or self.has_stopped(load_ends)

    def last_served(self) -> float:
        return max((call.end for call in self.calls if call.is_served), default=0)

    def has_suffered(self, start: float, end: float, load_ends: float) -> bool:
        """Returns whether a call failed, waited or was overdue in a period."""
        if self.has_stopped(load_ends) and self.calls[-1].end < end:
            return True
        troubled = [call for call in self.calls if not self.is_prompt(call)]
        return any(call.start <= end and start <= call.end for call in troubled)

    def longest_gap(self, load_ends: float) -> float:
        """Returns the most that an outage can last: the time between two successes around trouble."""
        longest = 0.0
        last_served = self.calls[0].start
        for call in self.calls:
            if not call.is_served:
                later = (other.end for other in self.calls if other.is_served and other.end > call.end)
                longest = max(longest, next(later, self.process_ends) - last_served)
                continue
            if not self.is_prompt(call):
                longest = max(longest, call.end - last_served)
            last_served = self.service_time(call)

        if self.has_stopped(load_ends):
            return max(longest, load_ends - last_served)
        return longest

    def longest_failure(self) -> float:
        """Returns the least that an outage must last: the time for which calls kept failing."""
        longest = 0.0
        first = previous = None
        for call in self.calls:
            if call.is_served:
                first = None
                continue
            if first is None or call.start - previous.end > 1:
                first = call
            previous = call
            # A node may have blocked the first pop for a while.
            start = min(first.start + 2, first.end) if self.task.work == "consume" else first.start
            longest = max(longest, min(call.end, self.process_ends) - start)
        return longest

    def count_misplaced(self) -> int:
        """Returns the served calls that went to the default database by mistake."""
        if self.task.setup != "select-once":
            return 0
        return sum(call.is_served and call.database == 0 for call in self.calls)


class RunLog:
    """The calls and the messages of a program, from the events of `replay`."""

    def __init__(self, case: Case, events: list[dict], load_ends: float) -> None:
        self.load_ends = load_ends
        self.messages: Counter[str] = Counter()
        self.tasks: list[TaskLog] = []

        entries = []
        for event in events:
            _, is_printed, line = event["words"].partition("prints: ")
            if not is_printed:
                continue
            if not re.fullmatch(r"[-\d. ]+", line):
                self.messages[line] += 1
            elif " " in line:
                entries.append([float(word) for word in line.split()])
            else:
                # A process prints its clock after its calls.
                self.add_process(case, entries, event["at_ns"] / 1e9, float(line))
                entries = []

    def add_process(self, case: Case, entries: list[list[float]], now: float, clock: float) -> None:
        offset = now - clock
        for task in case.tasks:
            calls = [
                Call(start + offset, end + offset if end >= 0 else math.inf, bool(served), int(database))
                for number, start, end, served, database in entries
                if number == task.number
            ]
            if calls:
                self.tasks.append(TaskLog(task, calls, now))

    def is_flawless(self) -> bool:
        """Returns whether every call succeeded in time, and in the intended database."""
        return all(
            all(map(log.is_prompt, log.calls)) and not log.count_misplaced() for log in self.tasks
        )
