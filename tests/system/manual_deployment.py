"""A deployment of plain servers on which a procedure is followed, and the verdict on its state."""

import re
import shutil
from contextlib import ExitStack
from pathlib import Path

from manual_clients import Writer
from manual_fitness import Mode
from plain_servers import HOST, Case, PlainProcess, wait_until

NAME = "shop"
DOWN_AFTER_MILLISECONDS = 5000
SERVER_SETTINGS = ["logfile log", "appendonly yes", "repl-diskless-sync-delay 0", 'save ""']


def field(reply: str, name: str) -> str:
    """Returns a field of an INFO reply, or nothing if it is absent."""
    found = re.search(rf"^{name}:(\S*)", reply, re.MULTILINE)
    return found[1] if found else ""


def info(process: PlainProcess, name: str) -> str:
    """Returns a field of the process's INFO."""
    return field(process.ask("INFO"), name)


def is_running(process: PlainProcess) -> bool:
    """Returns whether the process has been started, and has not ended."""
    return process.process is not None and process.process.poll() is None


def start(process: PlainProcess) -> None:
    """Starts the process, and waits until it has loaded its data."""
    process.start()
    wait_until(lambda: info(process, "loading") != "1")


def require(condition: object, complaint: str) -> None:
    """Fails the case unless the condition holds."""
    if not condition:
        raise AssertionError(complaint)


class Deployment:
    """One primary and its replicas, with any Sentinels or other shards."""

    def __init__(self, binaries: dict[str, Path], folder: Path, cleanup: ExitStack) -> None:
        """`binaries` has the program of a `node` and that of a `sentinel`."""
        self.binaries, self.folder, self.cleanup = binaries, folder, cleanup
        self.servers: list[PlainProcess] = []
        self.sentinels: list[PlainProcess] = []
        self.other_shards: list[PlainProcess] = []
        # The port of a relay, for a server that the others reach through one.
        self.announced_ports: dict[PlainProcess, int] = {}
        self.password = ""
        self.sentinel_user = "default"
        self.writer = Writer(self.servers)
        self.process_count = 0
        cleanup.callback(self.writer.stop)

    @property
    def mode(self) -> Mode:
        """Returns the way in which it promotes a replica."""
        if self.other_shards:
            return "cluster"
        return "sentinel" if self.sentinels else "manual"

    def create(self, kind: str) -> PlainProcess:
        """Returns a new node or Sentinel, whose name has the number of earlier processes."""
        folder = self.folder / f"{kind}-{self.process_count}"
        self.process_count += 1
        return PlainProcess(self.binaries[kind], folder, self.cleanup)

    def port_of(self, server: PlainProcess) -> int:
        """Returns the port by which the other nodes know the server."""
        return self.announced_ports.get(server, server.port)

    def start_replication(self, count: int, case: Case | None = None) -> list[PlainProcess]:
        """Starts a primary with some keys, and its replicas."""
        for index in range(count):
            server = self.create("node")
            role = [f"replicaof {HOST} {self.servers[0].port}"] if index else []
            # File names differ between the nodes.
            names = [f"appendfilename {index}.aof", f"dbfilename {index}.rdb"]
            server.configure(case or {}, [*SERVER_SETTINGS, *names, *role])
            start(server)
            self.servers.append(server)

        self.wait_for_replicas(self.servers[0])
        self.fill(self.servers[0])
        return list(self.servers)

    def start_copy_of(self, server: PlainProcess) -> PlainProcess:
        """Starts a separate, empty server with the settings in the file of `server`."""
        copy = self.create("node")
        lines = (server.folder / "own.conf").read_text().splitlines()
        kept = [line for line in lines if not re.match(r"(bind|dir|port|replicaof) ", line)]
        copy.configure({}, [*kept, f"cluster-port {copy.bus_port}"])
        start(copy)
        return copy

    def load_snapshot(self, snapshot: Path, password: str = "") -> PlainProcess:
        """Starts a separate server on a copy of the snapshot."""
        server = self.create("node")
        server.configure({}, ["logfile log", "repl-diskless-sync-delay 0", f'requirepass "{password}"'])
        shutil.copy(snapshot, server.folder / "dump.rdb")
        start(server)
        return server

    def add_replica(self, port: int) -> PlainProcess:
        """Starts a further server, as a replica of whatever has that port."""
        replica = self.create("node")
        replica.configure({}, [*SERVER_SETTINGS, f"replicaof {HOST} {port}"])
        start(replica)
        self.servers.append(replica)
        return replica

    def recreate(self) -> PlainProcess:
        """Replaces all processes by new ones with an AOF and no keys, and returns the primary."""
        mode, count, acknowledged = self.mode, len(self.servers), list(self.writer.acknowledged)
        for processes in (self.servers, self.sentinels, self.other_shards):
            for process in processes:
                process.kill()
                shutil.rmtree(process.folder)
            processes.clear()

        if mode == "cluster":
            self.join(self.start_cluster([]), [])
        elif mode == "sentinel":
            self.start_sentinels(count)
        else:
            self.start_replication(count)
        self.servers[0].ask("FLUSHALL")
        self.writer.acknowledged[:] = acknowledged
        return self.servers[0]

    def settle_with_backup(self, primary: PlainProcess, snapshot: Path) -> None:
        """Accepts the loss of some writes, of which the page warns, if the snapshot has them."""
        lost = self.writer.find_missing(primary)
        require(lost, "the case has lost no write")
        unsaved = lost & self.writer.find_missing(self.load_snapshot(snapshot))
        require(not unsaved, f"{len(unsaved)} of {len(lost)} lost writes are in no backup")
        self.writer.acknowledged[:] = [key for key in self.writer.acknowledged if key not in lost]

    def add_sentinel(self, primary: PlainProcess) -> PlainProcess:
        """Starts a Sentinel, and waits until it knows the replicas and the other Sentinels."""
        sentinel = self.create("sentinel")
        settings = [
            "logfile log",
            f"sentinel monitor {NAME} {HOST} {primary.port} 2",
            f"sentinel down-after-milliseconds {NAME} {DOWN_AFTER_MILLISECONDS}",
            f"sentinel failover-timeout {NAME} 15000",
        ]
        if self.password:
            settings.append(f"sentinel auth-pass {NAME} {self.password}")
        sentinel.configure({}, settings)
        start(sentinel)
        self.sentinels.append(sentinel)

        counts = f"slaves={len(self.servers) - 1},sentinels={len(self.sentinels)}"
        wait_until(lambda: counts in sentinel.ask("INFO sentinel"))
        return sentinel

    def start_sentinels(self, count: int, case: Case | None = None) -> list[PlainProcess]:
        """Starts `count` servers and three Sentinels, and returns the servers."""
        servers = self.start_replication(count, case)
        for _ in range(3):
            self.add_sentinel(servers[0])
        return servers

    def start_cluster_node(self, settings: list[str]) -> PlainProcess:
        """Starts a node that belongs to no cluster yet."""
        node = self.create("node")
        cluster = ["cluster-enabled yes", f"cluster-port {node.bus_port}"]
        node.configure({}, [*SERVER_SETTINGS, *cluster, "cluster-node-timeout 5000", *settings])
        start(node)
        return node

    def start_cluster(self, settings: list[str]) -> PlainProcess:
        """Starts three primaries, and returns the one that has the keys."""
        settings = ["cluster-allow-replica-migration no", *settings]
        nodes = [self.start_cluster_node(settings) for _ in range(3)]
        ranges = ["0 5460", "5461 10922", "10923 16383"]
        for epoch, (node, slots) in enumerate(zip(nodes, ranges, strict=True), 1):
            node.ask(f"CLUSTER SET-CONFIG-EPOCH {epoch}")
            node.ask(f"CLUSTER ADDSLOTSRANGE {slots}")
        for node in nodes[1:]:
            node.ask(f"CLUSTER MEET {HOST} {nodes[0].port} {nodes[0].bus_port}")
        wait_until(lambda: all("cluster_state:ok" in node.ask("CLUSTER INFO") for node in nodes))

        self.servers.append(nodes[0])
        self.other_shards += nodes[1:]
        self.fill(nodes[0])
        return nodes[0]

    def join(self, primary: PlainProcess, settings: list[str]) -> PlainProcess:
        """Adds a cluster replica, and waits until the primaries know it, but not for its sync."""
        node = self.start_cluster_node(["cluster-allow-replica-migration no", *settings])
        peers = [self.servers[0], *self.other_shards]
        for peer in peers:
            node.ask(f"CLUSTER MEET {HOST} {peer.port} {peer.bus_port}")
        wait_until(lambda: node.ask(f"CLUSTER REPLICATE {primary.ask('CLUSTER MYID')}"))

        entry = rf"{node.ask('CLUSTER MYID')} \S+ slave"
        wait_until(lambda: all(re.search(entry, peer.ask("CLUSTER NODES")) for peer in peers))
        self.servers.append(node)
        return node

    def fill(self, primary: PlainProcess) -> None:
        """Writes 50 keys."""
        wanted = len(self.writer.acknowledged) + 50

        def is_filled() -> bool:
            for _ in range(50):
                self.writer.write(primary)
            return len(self.writer.acknowledged) >= wanted

        wait_until(is_filled)

    def primaries(self) -> list[PlainProcess]:
        """Returns the running servers that consider themselves primaries."""
        running = filter(is_running, self.servers)
        return [server for server in running if info(server, "role") == "master"]

    def wait_for_replicas(self, primary: PlainProcess) -> None:
        """Waits until every other running server has the primary's writes so far."""
        offset = int(info(primary, "master_repl_offset"))

        def has_caught_up(replica: PlainProcess) -> bool:
            reply = replica.ask("INFO replication")
            is_linked = field(reply, "master_link_status") == "up"
            is_direct = field(reply, "master_port") == str(self.port_of(primary))
            return is_linked and is_direct and int(field(reply, "slave_repl_offset")) >= offset

        replicas = [server for server in self.servers if server is not primary]
        wait_until(lambda: all(map(has_caught_up, filter(is_running, replicas))))

    def require_all_writes(self, server: PlainProcess) -> None:
        """Fails if the server lacks an acknowledged write."""
        missing, total = self.writer.count_missing(server), len(self.writer.acknowledged)
        require(not missing, f"{server.folder.name} lacks {missing} of {total} acknowledged writes")

    def verify(self) -> None:
        """Requires all writes now, after a restart of the primary, and after another failover."""
        self.writer.stop()
        primaries = self.primaries()
        require(len(primaries) == 1, f"there are {len(primaries)} primaries")
        primary = primaries[0]
        self._require_service(primary)

        # Only the files have the roles of a deployment without Sentinel or a cluster.
        for server in self.servers if self.mode == "manual" else [primary]:
            restart(server)
        require(self.primaries() == [primary], "a restart changes the roles")
        self._require_service(primary)

        primary.kill()
        if self.mode == "manual":
            next(filter(is_running, self.servers)).ask("REPLICAOF NO ONE")
        wait_until(self.primaries)
        successor = self.primaries()[0]
        if self.mode != "manual":
            self.fill(successor)
        self.require_all_writes(successor)

    def _require_service(self, primary: PlainProcess) -> None:
        self.fill(primary)
        self.require_all_writes(primary)
        self.wait_for_replicas(primary)


def restart(server: PlainProcess) -> None:
    """Shuts the server down cleanly, and starts it from its files."""

    def has_ended() -> bool:
        # A server can ignore a signal that arrives during a resync.
        if server.process:
            server.process.terminate()
        return not is_running(server)

    wait_until(has_ended)
    start(server)
