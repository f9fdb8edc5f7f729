"""A reader who follows the tables of docs/operators/procedures.md literally, with valkey-cli.

A phrase that this module does not know is an error, so no step of the page can be skipped.
"""

import itertools
import os
import re
import shlex
import shutil
import subprocess
import time
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path

import manual_deployment
from manual_deployment import (
    DOWN_AFTER_MILLISECONDS,
    NAME,
    Deployment,
    info,
    is_running,
)
from manual_fitness import Rule, Settings, find_unfit
from manual_page import Procedures, Step, code_spans
from plain_servers import HOST, PlainProcess

# The page says to stop if a wait takes over a minute.
WAIT_SECONDS = 60
# A person needs time between two steps, in which the clients go on writing.
STEP_SECONDS = 0.5
# The place of a step that follows the one before it on each server, before the next server's turn.
SAME_TURN = "Its host, before the next server saves"
# The wait of a step, and its own limit in seconds if it has one.
WAIT = re.compile(r"Wait (?:up to (\d+) s )?until (.*)")
# The pattern of `has_version` for the releases that leave a gap in the AOF.
SINCE_9_1 = r"9\.[1-9]|\d\d"
# The settings that `CONFIG GET` does not show.
LISTINGS = {"user": "ACL LIST", "loadmodule": "MODULE LIST"}


class StopError(Exception):
    """The page tells the reader to stop."""


class CommandError(StopError):
    """A command has failed."""


def contains(reply: str, text: str) -> bool:
    """Returns whether the reply has the text, and not merely a longer word or number."""
    if text.startswith(("flags ", "role-reported ")):
        # valkey-cli prints a field's name and its value on two lines.
        return text.replace(" ", "\n") + "\n" in reply
    return re.search(rf"(?<![a-zA-Z0-9]){re.escape(text)}(?![a-zA-Z0-9])", reply) is not None


def count_keys(reply: str) -> int:
    """Adds up the keys in a reply to INFO."""
    return sum(map(int, re.findall(r"^db\d+:keys=(\d+)", reply, re.MULTILINE)))


def count_calls(reply: str) -> dict[str, str]:
    """Returns the calls of each command in a reply to INFO commandstats."""
    return dict(re.findall(r"(?m)^cmdstat_(.+?):calls=(\d+)", reply))


def setting(server: PlainProcess, name: str) -> str:
    """Returns the last value of a setting in the server's file."""
    values = re.findall(rf'(?m)^{name} "?([^"\n]*)', (server.folder / "own.conf").read_text())
    return values[-1] if values else ""


def backup_of(server: PlainProcess, *, is_new: bool = False) -> Path:
    """Returns the latest folder that the page calls `<backup>`, or else the name of the next."""
    count = len(list(server.folder.parent.glob(f"{server.folder.name}.backup-*")))
    return server.folder.with_suffix(f".backup-{count + is_new}")


def has_version(server: PlainProcess, pattern: str) -> bool:
    """Returns whether the server is Valkey, with a version that begins with the pattern."""
    return re.match(pattern, info(server, "valkey_version")) is not None


@dataclass
class Reader:
    """What the reader knows: the page, the deployment, and the roles at the start."""

    procedures: Procedures
    rules: list[Rule]
    tools: Path
    deployment: Deployment
    primary: PlainProcess
    # The target of a failover, or the replica to repair.
    target: PlainProcess
    followed_steps: set[str]
    notes: dict[str, str] = field(default_factory=dict)
    noted_calls: dict[str, str] = field(default_factory=dict)
    # What happens to the deployment right after the command or the procedure that a key begins.
    accidents: dict[str, Callable[[], object]] = field(default_factory=dict)
    # The file to restore, and the server that serves it.
    snapshot: Path | None = None
    source: PlainProcess | None = None

    def follow(self, title: str, first_step: int = 1, last_step: int | None = None) -> None:
        """Carries out a procedure. Raises StopError, with the step, if the page says to stop."""
        steps = self.procedures[title]
        for step in steps[first_step - 1 : last_step]:
            later = steps[step.number : step.number + 1]
            together = [step, *(own for own in later if own.where == SAME_TURN)]
            try:
                if step.where != SAME_TURN:
                    self._take(title, together)
            except StopError as stop:
                raise StopError(f"{title}, step {step.number}: {stop}") from stop
            time.sleep(STEP_SECONDS)
        self._suffer_accidents(title)

    def _take(self, title: str, together: list[Step]) -> None:
        first = together[0]
        names = [f"{title}, step {step.number}" for step in together]
        if called := first.called_procedure:
            self.followed_steps.update(names)
            is_new = first.action.endswith(", with the new primary")
            later = re.search(r", from step (\d+)$", first.action)
            reader = self._with_new_primary() if is_new else self
            reader.follow(called, int(later[1]) if later else 1)
            return

        processes = self._select(first.where)
        if first.result.endswith(" Skip this before Valkey 9.0."):
            processes = [own for own in processes if has_version(own, r"9\.|\d\d")]
        if processes:
            self.followed_steps.update(names)

        if first.result == "Stop if a rule below applies.":
            self._compare_servers(processes, first.action)
        elif first.result == "Stop if one differs from the running value.":
            self._compare_files(processes)
        elif first.result == "Stop unless each replica answers with its own `run_id`.":
            self._reach_replicas(first.action)
        else:
            for process, step in itertools.product(processes, together):
                self._take_on(process, step)

    def _take_on(self, process: PlainProcess, step: Step) -> None:
        # A step that waits for its own reply repeats its command.
        is_poll = re.match(r"Wait until (it has|`\w+` has reached)", step.result)
        reply = "" if is_poll else self._act(process, step.action)
        for sentence in filter(None, re.split(r"(?<=\.) ", step.result)):
            if sentence.endswith(", as read just before."):
                reader = self._with_new_primary() if process is self.primary else self
                self.notes["master_repl_offset"] = info(reader.primary, "master_repl_offset")

            if WAIT.match(sentence):
                reply = self._wait(process, step.action, sentence)
            else:
                self._judge(sentence, reply)

    def _read_settings(self, server: PlainProcess) -> Settings:
        """Returns the running value of each setting that a rule names."""
        names = [rule.name for rule in self.rules]
        lines = self._run(server, f"CONFIG GET {' '.join(names)}").splitlines()
        values = dict(zip(lines[::2], lines[1::2], strict=True))
        for name, command in LISTINGS.items():
            # Redis 7.0 shows this flag only for a user that it has read from a rewritten file.
            listing = self._run(server, command).replace(" sanitize-payload", "")
            values[name] = "\n".join(sorted(listing.splitlines()))
        # An older server lacks some of the settings.
        return {name: values.get(name, "") for name in names}

    def _compare_servers(self, servers: list[PlainProcess], action: str) -> None:
        if code_spans(action) != ["CONFIG GET <setting>", *LISTINGS.values()]:
            raise ValueError(f"unknown action: {action}")
        settings = [self._read_settings(server) for server in servers]
        if unfit := find_unfit(self.rules, self.deployment.mode, settings):
            raise StopError(f"unfit by {', '.join(unfit)}.")

    def _compare_files(self, servers: list[PlainProcess]) -> None:
        """Lets a scratch server read each file, since only a server knows its defaults and units."""
        for server in servers:
            scratch = self.deployment.start_copy_of(server)
            running, saved = self._read_settings(server), self._read_settings(scratch)
            scratch.kill()
            if unsaved := [name for name in running if running[name] != saved[name]]:
                raise StopError(f"a restart would change {', '.join(unsaved)}.")

    def _reach_replicas(self, action: str) -> None:
        """Asks each replica at the address that the primary lists."""
        listing = self._run(self.primary, "INFO replication")
        found = set()
        for host, port in re.findall(r"ip=(.+?),port=(\d+)", listing):
            filled = action.replace("<replica-ip>", host).replace("<replica-port>", port)
            found.add(manual_deployment.field(self._act(self.primary, filled), "run_id"))

        replicas = self._select("Each replica")
        if found != {info(replica, "run_id") for replica in replicas}:
            raise StopError("another server answers at the address of a replica.")

    def _suffer_accidents(self, after: str) -> None:
        for beginning in [key for key in self.accidents if after.startswith(key)]:
            self.accidents.pop(beginning)()

    def _with_new_primary(self) -> "Reader":
        port = info(self.primary, "master_port")
        deployment = self.deployment
        named = [server for server in deployment.servers if str(deployment.port_of(server)) == port]
        return replace(self, primary=named[0] if named else self.target)

    def _select(self, where: str) -> list[PlainProcess]:
        deployment, primary, target = self.deployment, self.primary, self.target
        servers, sentinels = deployment.servers, deployment.sentinels
        replicas = [server for server in servers if server is not primary]
        running = list(filter(is_running, servers))
        is_cluster = bool(deployment.other_shards)

        def only_if(condition: object, *processes: PlainProcess) -> list[PlainProcess]:
            return list(processes) if condition else []

        if where == "The replica, on Valkey 9.1 or later with an AOF":
            has_aof = info(target, "aof_enabled") == "1"
            return only_if(has_aof and has_version(target, SINCE_9_1), target)
        if where.endswith(", in a cluster"):
            return self._select(where.removesuffix(", in a cluster")) if is_cluster else []
        if where.endswith(", outside a cluster"):
            return [] if is_cluster else self._select(where.removesuffix(", outside a cluster"))
        if where == "The source":
            return [self._require_source()]
        if where == "The new primary":
            return [self._with_new_primary().primary]
        return {
            "The primary": [primary],
            "The primary's host": [primary],
            # These places have no server, and their actions need none.
            "The applications": [primary],
            "The spare host": [primary],
            "Your platform": [primary],
            "The old primary": [primary],
            "The target": [target],
            "The target's host": [target],
            "The target, if it runs": only_if(is_running(target), target),
            "The target, if it is down": only_if(not is_running(target), target),
            "The replica": [target],
            "The replica, if the primary has a password": only_if(deployment.password, target),
            "Each replica": replicas,
            "Each server": servers,
            "Each node": [*servers, *deployment.other_shards],
            "Each node but the target": [
                node for node in [*servers, *deployment.other_shards] if node is not target
            ],
            "Each server's host that you can reach": servers,
            "Each server but the target": [server for server in servers if server is not target],
            "Each server that runs": running,
            "Each server that runs, except the target": [
                server for server in running if server is not target
            ],
            "The host of each server that runs": running,
            "One Sentinel": sentinels[:1],
            "Each Sentinel": sentinels,
            "Each Sentinel, one at a time": sentinels,
        }[where]

    def _require_source(self) -> PlainProcess:
        if not self.source:
            raise ValueError("no step has started the source")
        return self.source

    def _fill_in(self, process: PlainProcess, text: str) -> str:
        deployment = self.deployment
        values = {
            "host": HOST,
            "port": deployment.port_of(self.primary),
            "target-host": HOST,
            "target-port": deployment.port_of(self.target),
            "target-bus-port": self.target.bus_port,
            "name": NAME,
            "replicas": len(deployment.servers) - 1,
            "sentinels": len(deployment.sentinels),
            "password": deployment.password,
            "dir": setting(process, "dir") or process.folder,
            "dbfilename": setting(process, "dbfilename") or "dump.rdb",
            "logfile": process.folder / "log",
            "backup": backup_of(process, is_new=text.startswith("mkdir ")),
            "snapshot": self.snapshot,
            "source-host": HOST,
            "source-port": self.source and self.source.port,
            "sentinel-user": deployment.sentinel_user,
            "usual-down-after": DOWN_AFTER_MILLISECONDS,
        }
        if "<primary-id>" in text:
            values["primary-id"] = self.primary.ask("CLUSTER MYID")
        return re.sub(r"<([a-z-]+)>", lambda name: str(values[name[1]]), text)

    def _act(self, process: PlainProcess, action: str) -> str:
        if action == "Start it.":
            manual_deployment.start(process)
        elif action == "Stop them.":
            self.deployment.writer.stop()
        elif action == "Start them.":
            self.deployment.writer.start()
        elif action.startswith("Start the source in a new folder, with a copy of `<snapshot>` "):
            snapshot = Path(self._fill_in(process, "<snapshot>"))
            self.source = self.deployment.load_snapshot(snapshot, setting(process, "masterauth"))
        elif copy := re.fullmatch(r"Copy `(.+?)` to a spare host .*, as `<snapshot>`\.", action):
            self.snapshot = self.deployment.folder / "snapshot.rdb"
            shutil.copy(self._fill_in(process, copy[1]), self.snapshot)
        elif action.startswith("Delete the deployment and create it again, "):
            self.primary = self.deployment.recreate()
        elif edit := re.fullmatch(r"(Set|Remove) `(.+)` (?:in|from) its configuration\.", action):
            line = self._fill_in(process, edit[2])
            file = process.folder / "own.conf"
            kept = re.sub(rf"(?m)^{line.split()[0]} .*\n", "", file.read_text())
            file.write_text(f"{kept}{line}\n" if edit[1] == "Set" else kept)
        elif re.fullmatch(r"`[^`]+`(, `[^`]+`)*", action):
            return "".join(self._run(process, command) for command in code_spans(action))
        else:
            raise ValueError(f"unknown action: {action}")
        return ""

    def _run(self, process: PlainProcess, command: str) -> str:
        words = shlex.split(self._fill_in(process, command))
        environment = os.environ | {"PATH": f"{self.tools}{os.pathsep}{os.environ['PATH']}"}
        if words[0].isupper():
            if process.kind == "node":
                words = ["--user", "probe", *words]
                environment["REDISCLI_AUTH"] = "probe"
            words = ["valkey-cli", "-e", "-h", HOST, "-p", str(process.port), *words]
        elif words[:2] == ["valkey-cli", "-h"]:
            words[1:1] = ["--user", "probe"]
            environment["REDISCLI_AUTH"] = "probe"

        try:
            ended = subprocess.run(
                words, env=environment, input="", capture_output=True, text=True,
                timeout=WAIT_SECONDS, check=False,
            )
        except subprocess.TimeoutExpired as error:
            raise CommandError(f"{command} got no reply") from error

        # The exit code of a cluster check repeats its findings, which the page's results judge.
        if ended.returncode and "--cluster check" not in command:
            raise CommandError(f"{command}: {ended.stdout.strip()}{ended.stderr.strip()}")
        self._suffer_accidents(command)
        return ended.stdout

    def _wait(self, process: PlainProcess, action: str, sentence: str) -> str:
        limit, condition = WAIT.findall(sentence)[0]
        if other := re.fullmatch(r"(`[A-Z][^`]+`) (has .*)", condition):
            action, condition = other[1], f"it {other[2]}"

        deadline = time.monotonic() + int(limit or WAIT_SECONDS)
        while time.monotonic() < deadline:
            reply = self._act(process, action)
            if self._holds(condition, reply):
                return reply
            time.sleep(0.5)
        raise StopError(sentence)

    def _judge(self, sentence: str, reply: str) -> None:
        if sentence == "Note the `calls` of each command.":
            self.noted_calls = count_calls(reply)
        elif sentence.startswith("Note "):
            for name in code_spans(sentence):
                self.notes[name] = manual_deployment.field(reply, name)
        elif rule := re.fullmatch(r"Stop (if|unless) (.*)", sentence):
            if self._holds(rule[2], reply) == (rule[1] == "if"):
                raise StopError(sentence)
        elif sentence == "Check the primary's oldest keys yourself if it is `-1`.":
            oldest = self.deployment.writer.acknowledged[0]
            is_unknown = manual_deployment.field(reply, "master_link_down_since_seconds") == "-1"
            if is_unknown and oldest in self.deployment.writer.find_missing(self.primary):
                raise StopError(sentence)
        elif not sentence.startswith("Skip this "):
            raise ValueError(f"unknown result: {sentence}")

    def _has_changed_calls(self, query: str, text: str, reply: str) -> bool:
        """Returns whether the query shows the text for a command whose calls differ from the noted ones."""
        changed = {name for name, _ in self.noted_calls.items() ^ count_calls(reply).items()}
        return any(contains(self._run(self.primary, query.replace("<command>", name)), text) for name in changed)

    def _holds(self, condition: str, reply: str) -> bool:
        if calls := re.fullmatch(r"`(.+)` has `(.+)` for a command whose `calls` have changed\.", condition):
            return self._has_changed_calls(calls[1], calls[2], reply)

        spans = [self._fill_in(self.primary, span) for span in code_spans(condition)]
        phrase = re.sub(r"`[^`]+`((, | and | or )`[^`]+`)*", "…", condition)

        if phrase == "it has ….":
            return all(contains(reply, span) for span in spans)
        if phrase == "each reply is ….":
            return set(reply.splitlines()) == set(spans)
        if phrase == "it names a new primary.":
            return reply.split() != [HOST, str(self.primary.port)]
        if phrase == "it stays in the start command.":
            # `PlainProcess.start` passes no role.
            return False
        if phrase == "it has more keys than the primary.":
            return count_keys(reply) > count_keys(self._run(self.primary, "INFO keyspace"))
        if phrase == "it prints a line from after the ….":
            # No case has an earlier promotion in its log.
            return bool(reply)
        if phrase == "each … is ….":
            return set(re.findall(rf"(?m)^{spans[0]}\n(.*)", reply)) <= set(spans[1:])

        value = manual_deployment.field(reply, spans[0])
        if phrase == "… is the noted ….":
            return value == self.notes[spans[1]]
        if phrase == "… is above the noted ….":
            return int(value) > int(self.notes[spans[1]])
        if phrase in {"… has reached the noted ….", "… has reached the primary's …, as read just before."}:
            return bool(value) and int(value) >= int(self.notes[spans[1]])
        raise ValueError(f"unknown condition: {condition}")
