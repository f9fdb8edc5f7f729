"""The commands of a run and the data of its nodes, rebuilt from `replay --all --json`.

Events name no write, so the data are traced by time: a node has the writes that it executed, and
those that its primary had when it sent a part of the replication stream or began a snapshot.
"""

import json
import re
from dataclasses import dataclass, field

from rebound_cli import Json, Run, nanoseconds

READS = ("GET", "MGET", "PING", "SUBSCRIBE", "SSUBSCRIBE")
# `BLPOP` and `PUBLISH` need a primary too, but `lost-write` does not judge them.
STORING = ("SET", "INCR", "DEL", "LPUSH", "EVAL", "EXEC")

SENT = re.compile(r", sent (\S+) earlier")
STREAM = re.compile(r"replication stream,? up to (\d+)")
OFFSET = re.compile(r"offset (\d+)\)")


@dataclass(eq=False)
class Command:
    client: str
    number: int
    name: str
    issued_at: int
    ended_at: int | None = None
    has_failed: bool = False
    hops: int = 0
    # The last node that let it pass, or to which it was redirected.
    node: str | None = None
    # The times at which a primary let it pass, and whether the last node to do so was a replica.
    accepted_at: list[int] = field(default_factory=list)
    is_from_replica: bool = False
    # It ran on a node whose data already had it.
    is_repeated: bool = False
    # The last reply that its client read before it ended.
    reply: str = ""
    # For a transaction: whether it writes, and whether its latest attempt queued a write.
    has_write: bool = False
    has_queued_write: bool = False

    def __str__(self) -> str:
        return f"{self.name} #{self.number} of {self.client}"

    @property
    def is_served(self) -> bool:
        return self.ended_at is not None and not self.has_failed


@dataclass
class Dataset:
    """The writes of one node since its last restart or full resync."""

    writes: set[Command] = field(default_factory=set)
    log: list[tuple[int, Command]] = field(default_factory=list)
    # The length of the log of each other dataset that has been copied, by its `id`.
    copied: dict[int, int] = field(default_factory=dict)

    def add(self, now: int, write: Command) -> None:
        if write not in self.writes:
            self.writes.add(write)
            self.log.append((now, write))

    def copy_from(self, source: "Dataset", before: int, now: int) -> list[Command]:
        first = end = self.copied.get(id(source), 0)
        while end < len(source.log) and source.log[end][0] < before:
            end += 1
        self.copied[id(source)] = end

        writes = [write for _, write in source.log[first:end]]
        for write in writes:
            self.add(now, write)
        return writes


class Replay:
    def __init__(self, run: Run) -> None:
        self.scenario = run.scenario
        self.commands: dict[tuple[str, int], Command] = {}
        self.promoted_at: dict[str, int] = {}
        # The node whose shard each node has joined, by default its initial primary.
        self.shard_links = {n["name"]: n.get("replica_of") for n in run.scenario["nodes"]}
        self.has_changed_shards = False
        # The events of all Sentinels, such as `+try-failover n0`, with the Sentinel of each.
        self.sentinel_events: list[tuple[str, str]] = []
        # Writes that a restarted node may or may not have kept.
        self.untraced: set[Command] = set()

        # The datasets that each node has had, and since when.
        self._datasets = {name: [(0, Dataset())] for name in self.shard_links}
        # The lowest offset that is known to include each write.
        self._offsets: dict[Command, int] = {}
        self._snapshot_started_at: dict[str, int] = {}
        self._replies: dict[str, str] = {}

        for line in run.lines("replay", "--all", "--json"):
            if '"kind":"connection"' not in line and "cluster bus" not in line:
                self._read(json.loads(line))

    def dataset(self, node: str) -> Dataset:
        return self._datasets[node][-1][1]

    def shard(self, node: str) -> str:
        """Returns the initial primary of the node's shard. Only a cluster has several shards."""
        if "cluster" not in self.scenario:
            return ""
        seen = set()
        while node not in seen and (link := self.shard_links.get(node)):
            seen.add(node)
            node = link
        return node

    def _read(self, event: Json) -> None:
        now, who, words = event["at_ns"], event["who"], event["words"]
        match event["kind"]:
            case "command" if event["command"] is not None:
                self._read_command(event)
            case "gate" if (event["other"], event["command"]) in self.commands:
                self._read_gate(now, who, self.commands[event["other"], event["command"]], words)
            case "message" | "handshake" if who not in self._datasets:
                self._replies[who] = words
            case "message" | "handshake" if event["other"] in self._datasets:
                self._read_replication(now, who, event["other"], words)
            case "node":
                self._read_node(now, who, words)
            case "operator" if who.startswith("sentinel/"):
                self.sentinel_events.append((who, words))

    def _read_command(self, event: Json) -> None:
        now, client, number, words = event["at_ns"], event["who"], event["command"], event["words"]
        if words.startswith("issues "):
            self.commands[client, number] = Command(client, number, words.split()[1], now)
            return

        command = self.commands[client, number]
        if words.startswith(("follows ", "does not follow ")):
            command.hops += 1
        elif f"#{number} is served" in words:
            command.ended_at = now
            command.reply = self._replies.get(client, "")
        elif f"#{number} fails" in words:
            command.ended_at = now
            command.has_failed = True

    def _read_gate(self, now: int, node: str, command: Command, words: str) -> None:
        part = words.split()[1]
        is_queued_write = command.name == "EXEC" and part != "EXEC" and part in STORING
        command.has_write |= is_queued_write
        if part == "MULTI":
            command.has_queued_write = False

        if "passes all gates" not in words:
            if target := re.search(r"redirects it to ([^:]+):", words):
                command.node = target[1]
            return

        command.node = node
        command.is_from_replica = "is a replica" in words
        if not command.is_from_replica:
            command.accepted_at.append(now)
        command.has_queued_write |= is_queued_write
        if part != command.name or part not in STORING:
            return
        if part == "EXEC" and not command.has_queued_write:
            return

        command.is_repeated |= command in self.dataset(node).writes
        # A script passes the gates of a replica, and fails at its first write.
        if part != "EVAL" or not command.is_from_replica:
            self.dataset(node).add(now, command)

    def _read_replication(self, now: int, replica: str, primary: str, words: str) -> None:
        stream = STREAM.search(words)
        is_snapshot = words.startswith("receives a snapshot")
        is_full_resync = words.startswith("receives +FULLRESYNC")
        delay = SENT.search(words)
        if delay is None or not (stream or is_snapshot or is_full_resync):
            return

        # The delay is rounded, and a turn that starts when the message leaves is not in it.
        sent_at = now - nanoseconds(delay[1])
        before = sent_at - 1_000
        source = next(data for since, data in reversed(self._datasets[primary]) if since <= sent_at)

        if is_full_resync:
            self._snapshot_started_at[replica] = before
        elif is_snapshot:
            self._datasets[replica].append((now, Dataset()))
            before = self._snapshot_started_at.pop(replica, before)
            self.dataset(replica).copy_from(source, before, now)
        elif stream:
            for write in self.dataset(replica).copy_from(source, before, now):
                self._offsets.setdefault(write, int(stream[1]))

    def _read_node(self, now: int, node: str, words: str) -> None:
        if words.startswith("promotes itself"):
            self.promoted_at[node] = now
        elif words.startswith("joins the shard of"):
            self.shard_links[node] = words.split("`")[1]
            self.has_changed_shards = True
        elif words.startswith("starts as") and now > 0 and (offset := OFFSET.search(words)):
            self._restart(now, node, int(offset[1]))

    def _restart(self, now: int, node: str, offset: int) -> None:
        entry = next(entry for entry in self.scenario["nodes"] if entry["name"] == node)
        config = {**self.scenario.get("config", {}), **entry.get("config", {})}
        if config.get("persistence") == "everything":
            return

        # Every history begins at offset 1000, so a node that starts there or below is empty.
        kept = Dataset()
        if offset > 1_000 or config.get("appendonly"):
            for _, write in self.dataset(node).log:
                if self._offsets.get(write, offset + 1) <= offset:
                    kept.add(now, write)
                elif write not in self._offsets or config.get("appendonly"):
                    self.untraced.add(write)
        self._datasets[node].append((now, kept))
