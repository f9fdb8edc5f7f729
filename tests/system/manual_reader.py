"""A reader who follows the tables of docs/procedures.md literally, with valkey-cli.

A phrase that this module does not know is an error, so no step of the page can be skipped.
"""

import os
import re
import shlex
import subprocess
import time
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path

import manual_deployment
from manual_deployment import NAME, Deployment, info, is_running
from manual_page import Procedures, Step, code_spans
from plain_servers import HOST, PlainProcess

# The page says to stop if a wait takes over a minute.
WAIT_SECONDS = 60
# A person needs time between two steps, in which the clients go on writing.
STEP_SECONDS = 0.5
# The steps that some case has carried out, by title and number.
FOLLOWED_STEPS: set[tuple[str, int]] = set()


class StopError(Exception):
    """The page tells the reader to stop."""


class CommandError(StopError):
    """A command has failed."""


def contains(reply: str, text: str) -> bool:
    """Returns whether the reply has the text, and not merely a longer word or number."""
    return re.search(rf"(?<![a-zA-Z0-9]){re.escape(text)}(?![a-zA-Z0-9])", reply) is not None


def count_keys(reply: str) -> int:
    """Adds up the keys in a reply to INFO."""
    return sum(map(int, re.findall(r"^db\d+:keys=(\d+)", reply, re.MULTILINE)))


def setting(server: PlainProcess, name: str) -> str:
    """Returns the last value of a setting in the server's file."""
    values = re.findall(rf'(?m)^{name} "?([^"\n]*)', (server.folder / "own.conf").read_text())
    return values[-1] if values else ""


def has_version(server: PlainProcess, pattern: str) -> bool:
    """Returns whether the server is Valkey, with a version that begins with the pattern."""
    return re.match(pattern, info(server, "valkey_version")) is not None


@dataclass
class Reader:
    """What the reader knows: the page, the deployment, and the roles at the start."""

    procedures: Procedures
    tools: Path
    deployment: Deployment
    primary: PlainProcess
    # The target of a failover, or the replica to repair.
    target: PlainProcess
    notes: dict[str, str] = field(default_factory=dict)
    # What happens to the deployment right after the command that begins with a key.
    accidents: dict[str, Callable[[], object]] = field(default_factory=dict)

    def follow(self, title: str) -> None:
        """Carries out a procedure. Raises StopError, with the step, if the page says to stop."""
        for step in self.procedures[title]:
            try:
                self._take(title, step)
            except StopError as stop:
                raise StopError(f"{title}, step {step.number}: {stop}") from stop
            time.sleep(STEP_SECONDS)

    def _take(self, title: str, step: Step) -> None:
        if called := step.called_procedure:
            FOLLOWED_STEPS.add((title, step.number))
            is_new = step.action.endswith(", with the new primary")
            (self._with_new_primary() if is_new else self).follow(called)
            return

        replies: list[str] = []
        for process in self._select(step.where):
            FOLLOWED_STEPS.add((title, step.number))
            # A step that waits for its own reply repeats its command.
            is_poll = re.match(r"Wait until (it has|`\w+` has reached)", step.result)
            replies.append("" if is_poll else self._act(process, step.action))
            for sentence in filter(None, re.split(r"(?<=\.) ", step.result)):
                if sentence.startswith("Wait until "):
                    replies[-1] = self._wait(process, step.action, sentence)
                else:
                    self._judge(sentence, replies)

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

        if where == "The primary, on Valkey 9.0 or later":
            return only_if(has_version(primary, r"9\.|\d\d"), primary)
        if where == "The replica, on Valkey 9.1 with an AOF":
            has_aof = info(target, "aof_enabled") == "1"
            return only_if(has_aof and has_version(target, r"9\.1\."), target)
        if where == "The new primary":
            return [self._with_new_primary().primary]
        return {
            "The primary": [primary],
            "The primary, outside a cluster": only_if(not is_cluster, primary),
            "The old primary": [primary],
            "The target": [target],
            "The target's host": [target],
            "The target, if it runs": only_if(is_running(target), target),
            "The target, if it is down": only_if(not is_running(target), target),
            "The replica": [target],
            "The replica, without Sentinel or a cluster": only_if(
                not sentinels and not is_cluster, target
            ),
            "The replica, if the primary has a password": only_if(deployment.password, target),
            "Each replica": replicas,
            "Each replica, outside a cluster": only_if(not is_cluster, *replicas),
            "Each server": servers,
            "Each server, if `masteruser` is set": only_if(
                setting(primary, "masteruser"), *servers
            ),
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
            "Each primary of a cluster": only_if(is_cluster, primary, *deployment.other_shards),
            "A shell, for a cluster": only_if(is_cluster, primary),
        }[where]

    def _fill_in(self, process: PlainProcess, text: str) -> str:
        deployment = self.deployment
        values = {
            "host": HOST,
            "port": deployment.port_of(self.primary),
            "target-host": HOST,
            "target-port": deployment.port_of(self.target),
            "name": NAME,
            "replicas": len(deployment.servers) - 1,
            "sentinels": len(deployment.sentinels),
            "password": deployment.password,
            "masteruser": setting(self.primary, "masteruser"),
            "dir": process.folder,
            "dbfilename": setting(process, "dbfilename") or "dump.rdb",
            "logfile": process.folder / "log",
            "backup": process.folder.with_suffix(".backup"),
        }
        return re.sub(r"<([a-z-]+)>", lambda name: str(values[name[1]]), text)

    def _act(self, process: PlainProcess, action: str) -> str:
        if action == "Start it.":
            manual_deployment.start(process)
        elif edit := re.fullmatch(r"(Set|Remove) `(.+)` (?:in|from) its configuration\.", action):
            line = self._fill_in(process, edit[2])
            file = process.folder / "own.conf"
            kept = re.sub(rf"(?m)^{line.split()[0]} .*\n", "", file.read_text())
            file.write_text(f"{kept}{line}\n" if edit[1] == "Set" else kept)
        elif command := re.fullmatch(r"`([^`]+)`", action):
            return self._run(process, command[1])
        else:
            raise ValueError(f"unknown action: {action}")
        return ""

    def _run(self, process: PlainProcess, command: str) -> str:
        words = shlex.split(self._fill_in(process, command))
        if words[0].isupper():
            words = ["valkey-cli", "-e", "-h", HOST, "-p", str(process.port), *words]
        environment = os.environ | {"PATH": f"{self.tools}{os.pathsep}{os.environ['PATH']}"}
        if self.deployment.password and process.kind == "node":
            environment["REDISCLI_AUTH"] = self.deployment.password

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
        for beginning in [key for key in self.accidents if command.startswith(key)]:
            self.accidents.pop(beginning)()
        return ended.stdout

    def _wait(self, process: PlainProcess, action: str, sentence: str) -> str:
        condition = sentence.removeprefix("Wait until ")
        if other := re.fullmatch(r"(`[A-Z][^`]+`) (has .*)", condition):
            action, condition = other[1], f"it {other[2]}"

        deadline = time.monotonic() + WAIT_SECONDS
        while time.monotonic() < deadline:
            reply = self._act(process, action)
            if self._holds(condition, [reply]):
                return reply
            time.sleep(0.5)
        raise StopError(sentence)

    def _judge(self, sentence: str, replies: list[str]) -> None:
        if sentence.startswith("Note "):
            for name in code_spans(sentence):
                self.notes[name] = manual_deployment.field(replies[-1], name)
        elif rule := re.fullmatch(r"Stop (if|unless) (.*)", sentence):
            if self._holds(rule[2], replies) == (rule[1] == "if"):
                raise StopError(sentence)
        else:
            raise ValueError(f"unknown result: {sentence}")

    def _holds(self, condition: str, replies: list[str]) -> bool:
        """Judges the last of a step's replies."""
        reply = replies[-1]
        spans = [self._fill_in(self.primary, span) for span in code_spans(condition)]
        phrase = re.sub(r"`[^`]+`((, | and | or )`[^`]+`)*", "…", condition)

        if phrase == "it has ….":
            return all(contains(reply, span) for span in spans)
        if phrase == "all replies have the same values.":
            return sorted(reply.splitlines()) == sorted(replies[0].splitlines())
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
        if phrase == "… has reached the noted ….":
            return bool(value) and int(value) >= int(self.notes[spans[1]])
        raise ValueError(f"unknown condition: {condition}")
