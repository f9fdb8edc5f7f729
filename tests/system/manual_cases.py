"""The states in which each procedure of docs/operators/procedures.md is followed.

A case sets up a state, and says whether the reader must get through the procedure or be stopped.
After a stop, it does what the page says next. `Deployment.verify` then judges every case.
"""

import shutil
import signal
import subprocess
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Literal

from manual_clients import HandOverRelay
from manual_deployment import NAME, Deployment, info, require, restart, start
from manual_fitness import Rule
from manual_page import ROOT, Procedures
from manual_reader import SINCE_9_1, Reader, StopError, backup_of, has_version
from plain_servers import HOST, PlainProcess, reserve_port, wait_until

PASSWORD = "secret"
FINAL_BACKUP = "Take a final backup"
PREPARE = "Prepare a planned failover"
RESTORE = "Restore a backup"


class UnsupportedError(Exception):
    """The state does not exist on this release."""


@dataclass
class Trial:
    """One procedure, and the deployment of one case."""

    title: str
    procedures: Procedures
    rules: list[Rule]
    tools: Path
    deployment: Deployment
    followed_steps: set[str] = field(default_factory=set)

    def reader(self, primary: PlainProcess, target: PlainProcess) -> Reader:
        return Reader(
            self.procedures, self.rules, self.tools, self.deployment, primary, target,
            self.followed_steps,
        )

    def succeeds(self, primary: PlainProcess, target: PlainProcess) -> None:
        """Follows the procedure to its end."""
        self.reader(primary, target).follow(self.title)

    def stops(self, reader: Reader, place: str, heal: Callable[[], object] = lambda: None) -> None:
        """Requires that the page stops the reader, with a reason that contains `place`."""
        try:
            reader.follow(self.title)
        except StopError as stop:
            require(place in str(stop), f"expected a stop at {place}, found {stop}")
            heal()
            return

        # Report the harm, if going on has done any.
        heal()
        self.deployment.verify()
        raise AssertionError(f"the page did not stop the reader at {place}")

    def needs_valkey(self, server: PlainProcess, version: str) -> None:
        if not has_version(server, version):
            raise UnsupportedError

    @property
    def can_coordinate(self) -> bool:
        """Returns whether the Sentinels have `COORDINATED`, whatever the servers' version."""
        return has_version(self.deployment.sentinels[0], r"9\.|\d\d")

    def needs_coordination(self) -> None:
        if not self.can_coordinate:
            raise UnsupportedError

    def restorer(self, primary: PlainProcess, snapshot: Path) -> Reader:
        """Returns a reader who is about to restore the snapshot."""
        reader = self.reader(primary, primary)
        reader.snapshot = snapshot
        return reader


CaseFunction = Callable[[Trial], None]
CASES: list[tuple[str, CaseFunction]] = []


def case(title: str) -> Callable[[CaseFunction], CaseFunction]:
    """Registers a case for the procedure with this title."""

    def register(function: CaseFunction) -> CaseFunction:
        CASES.append((title, function))
        return function

    return register


def send_signal(process: PlainProcess, number: signal.Signals) -> None:
    if process.process:
        process.process.send_signal(number)


def write_setting(server: PlainProcess, line: str) -> None:
    """Appends a line to the server's file."""
    with (server.folder / "own.conf").open("a") as file:
        file.write(f"{line}\n")


def correct(server: PlainProcess, line: str) -> None:
    """Corrects the running server first, and then its file."""
    server.ask(f"CONFIG SET {line}")
    write_setting(server, line)


@case("Save the data")
def primary_is_down(trial: Trial) -> None:
    deployment = trial.deployment
    primary, replica = deployment.start_replication(2, {"node": ["appendonly no", "save 3600 1"]})
    deployment.fill(primary)
    deployment.wait_for_replicas(primary)
    primary.kill()
    trial.reader(primary, replica).follow(trial.title)

    # The primary returns empty, and erases its replica.
    for snapshot in primary.folder.glob("*.rdb"):
        snapshot.unlink()
    start(primary)
    wait_until(lambda: deployment.writer.count_missing(replica))
    trial.restorer(primary, backup_of(replica) / "latest.rdb").follow(RESTORE)


@case("Save the data")
def only_the_disk_has_the_keys(trial: Trial) -> None:
    deployment = trial.deployment
    (server,) = deployment.start_replication(1)
    server.ask("SAVE")
    server.kill()
    shutil.rmtree(server.folder / "appendonlydir")
    start(server)
    require(deployment.writer.count_missing(server), "the server did not ignore its snapshot")

    trial.reader(server, server).follow(trial.title)
    trial.restorer(server, backup_of(server) / "before/0.rdb").follow(RESTORE)
    deployment.add_replica(server.port)


def start_expiring(primary: PlainProcess) -> None:
    """Lets five keys expire in each second of the next two minutes, and as many fields of a hash."""
    has_field_expiry = has_version(primary, r"9\.|\d\d")
    for milliseconds in range(200, 120_001, 200):
        primary.ask(f"SET session:{milliseconds} 1 PX {milliseconds}")
        if has_field_expiry:
            primary.ask(f"HSETEX sessions PX {milliseconds} FIELDS 1 {milliseconds} 1")


@case(FINAL_BACKUP)
def keys_expire_while_a_client_reads(trial: Trial) -> None:
    primary, replica = trial.deployment.start_sentinels(2)
    start_expiring(primary)
    trial.deployment.writer.start()
    reader = trial.reader(primary, replica)
    reader.accidents["Save the data"] = lambda: primary.ask("EXISTS session:200")
    reader.follow(trial.title)

    require(info(primary, "expired_keys") != "0", "no key has expired")
    trial.deployment.require_all_writes(trial.deployment.load_snapshot(backup_of(primary) / "latest.rdb"))


@case(FINAL_BACKUP)
def one_write_hides_among_expirations(trial: Trial) -> None:
    primary, replica = trial.deployment.start_replication(2)
    start_expiring(primary)

    # The first changes no count of keys, and the second looks like an expiration.
    for write in ("""EVAL "return redis.call('SET', 'session:120000', 2, 'KEEPTTL')" 0""", "UNLINK session:120000"):
        reader = trial.reader(primary, replica)
        reader.accidents["Save the data"] = partial(primary.ask, write)
        trial.stops(reader, f"{FINAL_BACKUP}, step 5")
    trial.succeeds(primary, replica)


def save_and_erase(trial: Trial, primary: PlainProcess) -> Reader:
    """Erases the data after a backup, and returns a reader who is about to restore that."""
    trial.reader(primary, primary).follow("Save the data")
    primary.ask("FLUSHALL")
    return trial.restorer(primary, backup_of(primary) / "latest.rdb")


@case(RESTORE)
def sync_outlasts_the_sentinels_patience(trial: Trial) -> None:
    trial.deployment.password = PASSWORD
    settings = {"node": [f"requirepass {PASSWORD}", f"masterauth {PASSWORD}"]}
    primary, _ = trial.deployment.start_sentinels(2, settings)
    reader = save_and_erase(trial, primary)

    def delay_sync() -> None:
        if reader.source:
            reader.source.ask("CONFIG SET repl-diskless-sync-delay 45")

    reader.accidents["INFO keyspace"] = delay_sync
    reader.follow(RESTORE)
    require(trial.deployment.primaries() == [primary], "the Sentinels have failed over")


@case(RESTORE)
def restored_primary_crashes(trial: Trial) -> None:
    deployment = trial.deployment
    primary, _ = deployment.start_replication(2, {"node": ["appendfsync always"]})
    save_and_erase(trial, primary).follow(RESTORE)
    primary.kill()
    start(primary)


@case(RESTORE)
def shard_is_erased(trial: Trial) -> None:
    primary = trial.deployment.start_cluster([])
    trial.deployment.join(primary, [])
    save_and_erase(trial, primary).follow(RESTORE)


@case(RESTORE)
def import_omits_a_key(trial: Trial) -> None:
    primary = trial.deployment.start_cluster([])
    trial.deployment.join(primary, [])
    primary.ask(r'SET "{b}\x00" 1')
    reader = save_and_erase(trial, primary)
    trial.stops(reader, "Restore a backup, step 10")
    reader.follow(RESTORE, first_step=11)


@case("Move the data to volumes")
def a_client_still_writes(trial: Trial) -> None:
    deployment = trial.deployment
    primary, replica = deployment.start_replication(2, {"node": ["appendonly no"]})
    deployment.writer.start()
    reader = trial.reader(primary, replica)
    reader.accidents["Save the data"] = lambda: deployment.fill(primary)
    trial.stops(reader, "Take a final backup, step 5")
    trial.succeeds(primary, replica)


@case("Move the data to volumes")
def sentinels_are_replaced_too(trial: Trial) -> None:
    primary, replica = trial.deployment.start_sentinels(2, {"node": ["appendonly no"]})
    trial.deployment.writer.start()
    trial.succeeds(primary, replica)


@case("Move the data to volumes")
def nodes_lose_their_identities(trial: Trial) -> None:
    primary = trial.deployment.start_cluster(["appendonly no"])
    replica = trial.deployment.join(primary, ["appendonly no"])
    trial.deployment.writer.start()
    trial.succeeds(primary, replica)


@case("Fail over without Sentinel")
def writes_need_two_replicas(trial: Trial) -> None:
    settings = {"node": ["min-replicas-to-write 2"]}
    primary, target, _ = trial.deployment.start_replication(3, settings)
    trial.deployment.writer.start()
    trial.succeeds(primary, target)


@case("Fail over without Sentinel")
def another_replica_is_down(trial: Trial) -> None:
    primary, target, other = trial.deployment.start_replication(3)
    trial.deployment.writer.start()
    other.kill()
    trial.stops(trial.reader(primary, target), "Check the replication, step 1")
    start(other)
    trial.succeeds(primary, target)


@case("Fail over without Sentinel")
def sentinels_watch(trial: Trial) -> None:
    primary, target = trial.deployment.start_sentinels(2)
    trial.deployment.writer.start()
    trial.stops(trial.reader(primary, target), "__sentinel__")
    if trial.can_coordinate:
        trial.reader(primary, target).follow("Fail over with Sentinel")


@case("Fail over without Sentinel")
def target_serves_no_stale_data(trial: Trial) -> None:
    settings = {"node": ["replica-serve-stale-data no"]}
    primary, target = trial.deployment.start_replication(2, settings)
    trial.deployment.writer.start()
    trial.stops(trial.reader(primary, target), "unfit by replica-serve-stale-data")
    for server in (primary, target):
        correct(server, "replica-serve-stale-data yes")
    trial.succeeds(primary, target)


@case("Fail over without Sentinel")
def target_has_no_aof(trial: Trial) -> None:
    primary, target = trial.deployment.start_replication(2, {"node-1": ["appendonly no"]})
    trial.deployment.writer.start()
    trial.stops(trial.reader(primary, target), "unfit by appendonly")
    correct(target, "appendonly yes")
    trial.succeeds(primary, target)


@case("Fail over without Sentinel")
def aof_is_in_no_file(trial: Trial) -> None:
    servers = trial.deployment.start_replication(3, {"node": ["appendonly no"]})
    primary, target, _ = servers
    for server in servers:
        server.ask("CONFIG SET appendonly yes")
    trial.deployment.writer.start()
    trial.stops(trial.reader(primary, target), "a restart would change appendonly")
    for server in servers:
        write_setting(server, "appendonly yes")
    trial.succeeds(primary, target)


@case("Fail over without Sentinel")
def each_setting_differs(trial: Trial) -> None:
    deployment = trial.deployment
    primary, target = deployment.start_replication(2, {"node": ["maxmemory 1gb"]})
    module = deployment.folder / "module.so"
    source = ROOT / "tests/cli/real/real_servers/module.c"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", module, source], check=True)

    # The logins of a replica change on the primary, where they break no link.
    differences = {
        "appendonly": (target, "appendonly no"),
        "appendfsync": (target, "appendfsync no"),
        "maxmemory-policy": (target, "maxmemory-policy allkeys-lru"),
        "requirepass": (target, f"requirepass {PASSWORD}"),
        "masteruser": (primary, "masteruser nobody"),
        "maxclients": (target, "maxclients 100"),
        "databases": (target, "databases 1"),
        "loadmodule": (target, f"loadmodule {module}"),
        "min-replicas-to-write": (target, "min-replicas-to-write 2"),
    }
    for name, (server, lines) in differences.items():
        file = server.folder / "own.conf"
        original = file.read_text()
        write_setting(server, lines)
        restart(server)
        trial.stops(trial.reader(primary, target), f" {name}")
        file.write_text(original)
        restart(server)
    deployment.writer.start()
    trial.succeeds(primary, target)


@case("Fail over without Sentinel")
def target_has_less_memory(trial: Trial) -> None:
    settings = {"node": ["maxmemory-policy allkeys-lru"], "node-1": ["maxmemory 1"]}
    primary, target = trial.deployment.start_replication(2, settings)
    trial.deployment.writer.start()
    trial.stops(trial.reader(primary, target), "unfit by maxmemory")
    correct(target, "maxmemory 0")
    trial.succeeds(primary, target)


@case("Fail over without Sentinel")
def replicas_accept_writes(trial: Trial) -> None:
    primary, target = trial.deployment.start_replication(2, {"node-0": ["replica-read-only no"]})
    trial.deployment.writer.start()
    trial.stops(trial.reader(primary, target), "unfit by replica-read-only")
    correct(primary, "replica-read-only yes")
    trial.succeeds(primary, target)


@case("Fail over without Sentinel")
def target_lacks_the_user(trial: Trial) -> None:
    settings = {
        "node": ["masteruser replication", f"masterauth {PASSWORD}"],
        "node-0": [f"user replication on >{PASSWORD} +@all"],
    }
    primary, target = trial.deployment.start_replication(2, settings)
    trial.deployment.writer.start()
    trial.stops(trial.reader(primary, target), "unfit by user")
    target.ask(f"ACL SETUSER replication on >{PASSWORD} +@all")
    target.ask("CONFIG REWRITE")
    trial.succeeds(primary, target)


@case("Fail over without Sentinel")
def target_freezes(trial: Trial) -> None:
    # The link must outlast the reader's wait.
    primary, target = trial.deployment.start_replication(2, {"node": ["repl-timeout 300"]})
    trial.deployment.writer.start()

    def freeze() -> None:
        send_signal(target, signal.SIGSTOP)
        trial.deployment.fill(primary)

    reader = trial.reader(primary, target)
    reader.accidents[PREPARE] = freeze
    trial.stops(reader, "Fail over without Sentinel, step 3")
    trial.deployment.fill(primary)
    send_signal(target, signal.SIGCONT)
    trial.succeeds(primary, target)


def announce_port(trial: Trial, primary: PlainProcess, replica: PlainProcess, port: int) -> None:
    """Makes the primary list the replica with that port."""
    trial.deployment.announced_ports[replica] = port
    replica.ask(f"CONFIG SET replica-announce-port {port}")
    replica.ask("CLIENT KILL TYPE master")
    wait_until(lambda: f"port={port},state=online" in primary.ask("INFO replication"))


@case("Fail over without Sentinel")
def target_is_unreachable(trial: Trial) -> None:
    primary, target = trial.deployment.start_replication(2)
    trial.deployment.writer.start()

    # Nothing listens on the first port, and the wrong server on the second.
    for port in (target.bus_port, primary.port):
        announce_port(trial, primary, target, port)
        trial.stops(trial.reader(primary, target), f"{PREPARE}, step 2")
    announce_port(trial, primary, target, target.port)
    trial.succeeds(primary, target)


@case("Fail over without Sentinel")
def target_becomes_unreachable(trial: Trial) -> None:
    primary, target = trial.deployment.start_replication(2)
    trial.deployment.writer.start()
    times = []

    def break_route() -> None:
        announce_port(trial, primary, target, target.bus_port)
        times.append(time.monotonic())

    reader = trial.reader(primary, target)
    reader.accidents[PREPARE] = break_route
    trial.stops(reader, "Fail over without Sentinel, step 3")
    blocked = time.monotonic() - times[0]
    require(blocked < 30, f"the reader has waited for {blocked:.0f} s while writes were blocked")
    reader.follow("Abort a stalled failover")


@case("Fail over with Sentinel")
def sentinels_lack_a_permission(trial: Trial) -> None:
    deployment = trial.deployment
    primary, replica = deployment.start_sentinels(2)
    trial.needs_coordination()
    deployment.sentinel_user = "watcher"
    for server in deployment.servers:
        server.ask(f"ACL SETUSER watcher on >{PASSWORD} allchannels +@all -failover")
        server.ask("CONFIG REWRITE")
    for sentinel in deployment.sentinels:
        sentinel.ask(f"SENTINEL SET {NAME} auth-user watcher auth-pass {PASSWORD}")
    deployment.writer.start()

    trial.stops(trial.reader(primary, replica), "each reply is `OK`")
    for server in deployment.servers:
        server.ask("ACL SETUSER watcher +failover")
        server.ask("CONFIG REWRITE")
    trial.succeeds(primary, replica)


@case("Fail over with Sentinel")
def healthy_sentinels(trial: Trial) -> None:
    # These differences do no harm.
    settings = {"node-1": ["save 3600 1", "replica-priority 10"], "node-2": ["replica-priority 0"]}
    primary, replica, _ = trial.deployment.start_sentinels(3, settings)
    trial.deployment.writer.start()
    if trial.can_coordinate:
        trial.succeeds(primary, replica)
    else:
        trial.stops(trial.reader(primary, replica), "Fail over with Sentinel, step 3")


@case("Fail over with Sentinel")
def primary_has_priority_zero(trial: Trial) -> None:
    primary, target = trial.deployment.start_sentinels(2, {"node-0": ["replica-priority 0"]})
    trial.needs_coordination()
    trial.deployment.writer.start()
    trial.stops(trial.reader(primary, target), "unfit by replica-priority")
    correct(primary, "replica-priority 100")
    trial.succeeds(primary, target)


@case("Fail over with Sentinel")
def primary_lacks_the_password(trial: Trial) -> None:
    trial.deployment.password = PASSWORD
    settings = {"node": [f"requirepass {PASSWORD}"], "node-1": [f"masterauth {PASSWORD}"]}
    primary, replica = trial.deployment.start_sentinels(2, settings)
    trial.deployment.writer.start()
    trial.stops(trial.reader(primary, replica), "unfit by masterauth")
    correct(primary, f"masterauth {PASSWORD}")
    if trial.can_coordinate:
        trial.succeeds(primary, replica)


@case("Fail over with Sentinel")
def leader_restarts(trial: Trial) -> None:
    deployment = trial.deployment
    primary, replica = deployment.start_sentinels(2)
    trial.needs_coordination()
    deployment.writer.start()

    def restart_leader() -> None:
        wait_until(lambda: info(replica, "role") == "master")
        deployment.sentinels[0].kill()
        start(deployment.sentinels[0])

    reader = trial.reader(primary, replica)
    reader.accidents["SENTINEL FAILOVER"] = restart_leader
    reader.follow(trial.title)


@case("Fail over with Sentinel")
def promoted_target_dies(trial: Trial) -> None:
    deployment = trial.deployment
    primary, replica = deployment.start_sentinels(2)
    trial.needs_coordination()

    def kill_target() -> None:
        wait_until(lambda: info(replica, "role") == "master")
        replica.kill()

    # There is no writer, because a crash may always lose the last writes of a primary.
    reader = trial.reader(primary, replica)
    reader.accidents["SENTINEL FAILOVER"] = kill_target
    trial.stops(reader, "Fail over with Sentinel, step 4")
    primary.ask("REPLICAOF NO ONE")
    primary.ask("CLIENT UNPAUSE")
    write_setting(primary, "replicaof no one")
    wait_until(lambda: all("status=ok" in own.ask("INFO sentinel") for own in deployment.sentinels))
    start(replica)
    wait_until(lambda: deployment.primaries() == [primary])


@case("Fail over in a cluster")
def two_replicas(trial: Trial) -> None:
    deployment = trial.deployment
    primary = deployment.start_cluster([])
    target = deployment.join(primary, [])
    deployment.join(primary, [])
    deployment.writer.start()
    trial.succeeds(primary, target)


@case("Fail over in a cluster")
def first_sync_has_not_ended(trial: Trial) -> None:
    # The hazard needs an idle primary without an AOF.
    snapshots = ["appendonly no", "save 3600 1"]
    primary = trial.deployment.start_cluster([*snapshots, "repl-diskless-sync-delay 25"])
    target = trial.deployment.join(primary, snapshots)
    require(info(target, "master_link_status") == "down", "the first sync has ended")
    trial.succeeds(primary, target)


@case("Fail over in a cluster")
def attempt_times_out(trial: Trial) -> None:
    deployment = trial.deployment
    primary = deployment.start_cluster([])
    target = deployment.join(primary, [])
    deployment.writer.start()

    def delay_replication() -> None:
        target.ask("CLIENT PAUSE 15000 WRITE")
        deployment.fill(primary)

    reader = trial.reader(primary, target)
    reader.accidents[PREPARE] = delay_replication
    trial.stops(reader, "Fail over in a cluster, step 3")
    trial.succeeds(primary, target)


@case("Fail over in a cluster")
def slots_are_being_imported(trial: Trial) -> None:
    deployment = trial.deployment
    primary = deployment.start_cluster(["enable-debug-command local"])
    trial.needs_valkey(primary, r"9\.|\d\d")
    target = deployment.join(primary, [])
    deployment.wait_for_replicas(primary)
    deployment.writer.start()

    source = deployment.other_shards[0]
    source.ask("DEBUG SLOTMIGRATION PREVENT-PAUSE 1")
    source.ask(f"CLUSTER MIGRATESLOTS SLOTSRANGE 9000 9000 NODE {primary.ask('CLUSTER MYID')}")
    wait_until(lambda: "import" in (primary.folder / "log").read_text().lower())
    trial.stops(trial.reader(primary, target), "Fail over in a cluster, step 2")
    source.ask("CLUSTER CANCELSLOTMIGRATIONS")
    wait_until(lambda: "cancel" in (source.folder / "log").read_text().lower())
    trial.succeeds(primary, target)


@case("Fail over in a cluster")
def target_applies_nothing(trial: Trial) -> None:
    deployment = trial.deployment
    primary = deployment.start_cluster([])
    target = deployment.join(primary, [])
    deployment.wait_for_replicas(primary)
    target.ask("CLIENT PAUSE 300000 WRITE")
    # The link must outlast the reader's wait.
    for server in (primary, target):
        server.ask("CONFIG SET repl-timeout 300")
    deployment.fill(primary)
    deployment.writer.start()

    trial.stops(trial.reader(primary, target), "Check the replication, step 3")
    target.ask("CLIENT UNPAUSE")
    trial.succeeds(primary, target)


@case("Fail over in a cluster")
def slot_is_open(trial: Trial) -> None:
    deployment = trial.deployment
    primary = deployment.start_cluster([])
    target = deployment.join(primary, [])
    deployment.wait_for_replicas(primary)
    deployment.writer.start()

    primary.ask(f"CLUSTER SETSLOT 0 MIGRATING {deployment.other_shards[0].ask('CLUSTER MYID')}")
    trial.stops(trial.reader(primary, target), "slots are open")
    primary.ask("CLUSTER SETSLOT 0 STABLE")
    trial.succeeds(primary, target)


@case("Fail over in a cluster")
def primary_could_not_rejoin(trial: Trial) -> None:
    primary = trial.deployment.start_cluster(["masterauth wrong"])
    target = trial.deployment.join(primary, [])
    trial.deployment.writer.start()
    trial.stops(trial.reader(primary, target), "unfit by masterauth")
    correct(primary, 'masterauth ""')
    trial.succeeds(primary, target)


@case("Fail over in a cluster")
def primary_never_fails_over(trial: Trial) -> None:
    primary = trial.deployment.start_cluster(["cluster-replica-no-failover yes"])
    target = trial.deployment.join(primary, [])
    trial.deployment.writer.start()
    trial.stops(trial.reader(primary, target), "unfit by cluster-replica-no-failover")
    correct(primary, "cluster-replica-no-failover no")
    trial.succeeds(primary, target)


def stall_hand_over(trial: Trial, drops: Literal["request", "reply"]) -> list[PlainProcess]:
    """Returns a primary whose FAILOVER stays in progress, its target, and another replica."""
    deployment = trial.deployment
    servers = deployment.start_replication(3, {"node": ["repl-timeout 600", "appendfsync always"]})
    primary, target, _ = servers
    relay = HandOverRelay(target.port, drops, deployment.cleanup)
    announce_port(trial, primary, target, relay.port)

    deployment.writer.start()
    primary.ask(f"FAILOVER TO {HOST} {relay.port} TIMEOUT 60000")
    wait_until(relay.has_dropped.is_set)
    if drops == "reply":
        deployment.fill(target)
    return servers


@case("Complete a stalled failover")
def target_has_new_writes(trial: Trial) -> None:
    primary, target, _ = stall_hand_over(trial, "reply")
    trial.succeeds(primary, target)


@case("Complete a stalled failover")
def target_has_restarted_empty(trial: Trial) -> None:
    primary, target, _ = stall_hand_over(trial, "request")
    trial.deployment.writer.stop()
    target.kill()
    shutil.rmtree(target.folder / "appendonlydir")
    target.configure({}, ["logfile log"])
    start(target)
    reader = trial.reader(primary, target)
    trial.stops(reader, "master_replid2")
    reader.follow("Save the data")
    target.kill()
    reader.follow("Abort a stalled failover")


@case("Abort a stalled failover")
def request_is_lost(trial: Trial) -> None:
    primary, target, _ = stall_hand_over(trial, "request")
    trial.succeeds(primary, target)


@case("Abort a stalled failover")
def target_is_down(trial: Trial) -> None:
    primary, target, _ = stall_hand_over(trial, "request")
    target.kill()
    trial.succeeds(primary, target)


@case("Abort a stalled failover")
def target_is_frozen(trial: Trial) -> None:
    primary, target, _ = stall_hand_over(trial, "request")
    send_signal(target, signal.SIGSTOP)
    trial.stops(trial.reader(primary, target), "Abort a stalled failover, step 2")
    target.kill()
    trial.succeeds(primary, target)


@case("Abort a stalled failover")
def target_is_promoted(trial: Trial) -> None:
    primary, target, _ = stall_hand_over(trial, "reply")
    trial.stops(trial.reader(primary, target), "Abort a stalled failover, step 2")
    trial.reader(primary, target).follow("Complete a stalled failover")


@case("Abort a stalled failover")
def promoted_target_has_restarted(trial: Trial) -> None:
    primary, target, _ = stall_hand_over(trial, "reply")
    restart(target)
    reader = trial.reader(primary, target)
    trial.stops(reader, "Abort a stalled failover, step 4")
    reader.follow("Save the data")
    reader.follow(trial.title, first_step=5)
    trial.deployment.writer.stop()
    trial.deployment.settle_with_backup(primary, backup_of(target) / "latest.rdb")


@case("Abort a stalled failover")
def stale_data_deadlock(trial: Trial) -> None:
    deployment = trial.deployment
    primary, target = deployment.start_replication(2, {"node": ["replica-serve-stale-data no"]})
    deployment.writer.start()
    send_signal(target, signal.SIGSTOP)
    primary.ask(f"FAILOVER TO {HOST} {target.port} TIMEOUT 100 FORCE")
    wait_until(lambda: info(primary, "master_failover_state") == "failover-in-progress")
    primary.ask("CLIENT KILL TYPE replica")
    send_signal(target, signal.SIGCONT)
    wait_until(lambda: "MASTERDOWN" in (primary.folder / "log").read_text())
    trial.succeeds(primary, target)


@case("Reconnect a replica")
def replica_follows_a_replica(trial: Trial) -> None:
    primary, replica, other = trial.deployment.start_replication(3)
    replica.ask(f"REPLICAOF {HOST} {other.port}")
    trial.deployment.writer.start()
    trial.succeeds(primary, replica)


@case("Reconnect a replica")
def former_primary_still_gets_writes(trial: Trial) -> None:
    deployment = trial.deployment
    former, primary = deployment.start_replication(2)
    deployment.wait_for_replicas(former)
    primary.ask("REPLICAOF NO ONE")
    primary.ask("CONFIG REWRITE")
    for server in (former, primary, primary):
        deployment.fill(server)

    deployment.writer.start()
    trial.succeeds(primary, former)
    deployment.writer.stop()
    deployment.settle_with_backup(primary, backup_of(former) / "latest.rdb")


@case("Reconnect a replica")
def no_sentinel_knows_the_replica(trial: Trial) -> None:
    primary, _ = trial.deployment.start_sentinels(2)
    replica = trial.deployment.add_replica(primary.bus_port)
    trial.deployment.writer.start()
    trial.succeeds(primary, replica)


@case("Reconnect a replica")
def replica_is_in_another_shard(trial: Trial) -> None:
    deployment = trial.deployment
    primary = deployment.start_cluster([])
    replica = deployment.join(deployment.other_shards[0], [])
    wait_until(lambda: info(replica, "master_link_status") == "up")
    deployment.writer.start()
    trial.succeeds(primary, replica)


@case("Reconnect a replica")
def servers_share_a_directory(trial: Trial) -> None:
    deployment = trial.deployment
    directory = deployment.folder / "data"
    directory.mkdir()
    shared = {"node": [f"dir {directory}", "dbfilename dump.rdb"]}
    former, primary = deployment.start_replication(2, shared)
    deployment.wait_for_replicas(former)

    # The former primary misses a failover, and accepts writes that no other server has.
    primary.ask("REPLICAOF NO ONE")
    primary.ask("CONFIG REWRITE")
    for server in (former, primary, primary):
        deployment.fill(server)
    trial.succeeds(primary, former)
    deployment.settle_with_backup(primary, backup_of(former) / "latest.rdb")


@case("Reconnect a replica")
def former_primary_lacks_the_password(trial: Trial) -> None:
    deployment = trial.deployment
    deployment.password = PASSWORD
    settings = {"node": [f"requirepass {PASSWORD}"], "node-1": [f"masterauth {PASSWORD}"]}
    former, primary = deployment.start_sentinels(2, settings)
    former.kill()
    wait_until(lambda: info(primary, "role") == "master")
    start(former)
    wait_until(lambda: "NOAUTH" in (former.folder / "log").read_text())
    deployment.writer.start()
    trial.succeeds(primary, former)


def restore_from_replica(trial: Trial, primary: PlainProcess, replica: PlainProcess) -> None:
    """Restores the backup of a replica that cannot connect yet, and then reconnects it."""
    trial.restorer(primary, backup_of(replica) / "latest.rdb").follow(RESTORE, last_step=13)
    trial.reader(primary, replica).follow("Reconnect a replica", first_step=8)


@case("Reconnect a replica")
def primary_has_restarted_empty(trial: Trial) -> None:
    deployment = trial.deployment
    primary, replica = deployment.start_replication(2)
    deployment.wait_for_replicas(primary)
    primary.kill()
    shutil.rmtree(primary.folder / "appendonlydir")
    deployment.password = PASSWORD
    primary.configure({}, [f"requirepass {PASSWORD}"])
    start(primary)
    trial.stops(trial.reader(primary, replica), "more keys")
    restore_from_replica(trial, primary, replica)


@case("Reconnect a replica")
def empty_primary_has_refilled(trial: Trial) -> None:
    deployment = trial.deployment
    primary, replica = deployment.start_replication(2)
    deployment.wait_for_replicas(primary)
    primary.kill()
    shutil.rmtree(primary.folder / "appendonlydir")
    deployment.password = PASSWORD
    primary.configure({}, [f"requirepass {PASSWORD}"])
    start(primary)
    for number in range(200):
        primary.ask(f"SET new:{number} value")

    trial.stops(trial.reader(primary, replica), "uptime_in_seconds")
    restore_from_replica(trial, primary, replica)


@case("Reconnect a replica")
def resync_uses_two_channels(trial: Trial) -> None:
    deployment = trial.deployment
    primary, replica = deployment.start_replication(2)
    trial.needs_valkey(primary, SINCE_9_1)
    for server in (primary, replica):
        server.ask("CONFIG SET dual-channel-replication-enabled yes")
    # The resync must outlast the replica's pause, which would hold the writes until the AOF is on.
    primary.ask("CONFIG SET rdb-key-save-delay 50000")
    # A new replication ID forces a full resync.
    replica.ask("REPLICAOF NO ONE")
    replica.ask(f"REPLICAOF {HOST} {replica.bus_port}")
    deployment.writer.start()
    trial.reader(primary, replica).follow(trial.title)

    deployment.writer.stop()
    deployment.fill(primary)
    deployment.wait_for_replicas(primary)
    primary.kill()
    restart(replica)
    deployment.require_all_writes(replica)
    start(primary)


@case("Forget replaced Sentinels")
def majority_is_gone(trial: Trial) -> None:
    deployment = trial.deployment
    primary, replica = deployment.start_sentinels(2)
    for _ in range(3):
        deployment.add_sentinel(primary)
    for _ in range(3):
        deployment.sentinels.pop(0).kill()
    wait_until(lambda: all("sentinels=6" in each.ask("INFO") for each in deployment.sentinels))
    deployment.writer.start()
    trial.succeeds(primary, replica)


@case("Forget replaced Sentinels")
def former_primary_is_down(trial: Trial) -> None:
    deployment = trial.deployment
    former, primary = deployment.start_sentinels(2)
    deployment.add_sentinel(former)
    deployment.sentinels.pop(0).kill()
    former.kill()
    address = f"status=ok,address={HOST}:{primary.port}"
    wait_until(lambda: all(address in each.ask("INFO sentinel") for each in deployment.sentinels))

    def is_demoted() -> bool:
        return info(former, "role") == "slave"

    def return_as_replica() -> None:
        start(former)
        wait_until(is_demoted)

    trial.stops(trial.reader(primary, former), "Check the replication, step 1", return_as_replica)
    deployment.writer.start()
    trial.succeeds(primary, former)


@case("Reintroduce the nodes of a cluster")
def all_nodes_have_moved(trial: Trial) -> None:
    """On one loopback address, new ports stand for the new addresses of pods."""
    deployment = trial.deployment
    primary = deployment.start_cluster([])
    replica = deployment.join(primary, [])
    deployment.wait_for_replicas(primary)

    nodes = [*deployment.servers, *deployment.other_shards]
    for node in nodes:
        node.kill()
    for node in nodes:
        node.port, node.bus_port = reserve_port(deployment.cleanup), reserve_port(deployment.cleanup)
        write_setting(node, f"port {node.port}\ncluster-port {node.bus_port}")
        start(node)
    wait_until(lambda: all("cluster_state:fail" in node.ask("CLUSTER INFO") for node in nodes))
    wait_until(lambda: "fail?" in primary.ask("CLUSTER NODES"))

    trial.succeeds(primary, replica)
