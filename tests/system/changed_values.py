#!/usr/bin/env python3
"""Changes one value in the files of a sound deployment, and compares `drill` with plain servers.

`drill` gets them as plain files, in a Compose file or in a StatefulSet. The plain servers run in network
namespaces, each at the address that the sound files give it. That needs root, `ip`, `unshare` and
`nsenter`. The script fails if too many deployments that do not work get exit code 0 although the files
show the mistake, or if the start of the files fails too many that work. It only counts the other alarms,
because `drill` also fails for a risk to the data, which the plain servers are not tested for.
"""

import argparse
import json
import os
import random
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

sys.path.insert(0, str(Path(__file__).parents[1]))

from decided import has_decided_each

MAX_FALSE_ALARMS = 0.05
MAX_FALSE_PASSES_WITHOUT_SERVER = 0.03
# No host has it. If a process binds it, the files still describe a deployment that could work.
FOREIGN_ADDRESS = "10.0.0.99"
DRILL = "drill --drill crash --seeds 1 --clients 1 --jobs 1 --no-advice --no-variations --json"

# The lines of each file, by its name. The name ends with the number of its host.
Files = dict[str, list[str]]
Format = Literal["plain", "compose", "kubernetes"]

STATEFUL_SET = """
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  replicas: 6
  template:
    spec:
      containers:
        - name: valkey
          image: valkey/valkey:9.1
          command: [valkey-server, /conf/valkey.conf]
          volumeMounts: [{name: conf, mountPath: /conf}, {name: data, mountPath: /data}]
      volumes: [{name: conf, configMap: {name: db}}]
  volumeClaimTemplates: [{metadata: {name: data}}]
"""


def server_lines(host: int) -> list[str]:
    return [
        f"bind 10.0.0.{host} 127.0.0.1", "port 6379", "protected-mode yes", "appendonly yes",
        "requirepass secret", "masterauth secret", "repl-diskless-sync-delay 0",
    ]


def sentinel_files(announces: bool, has_accounts: bool) -> Files:
    files: Files = {}
    for host in (1, 2, 3):
        server = [*server_lines(host), "replica-priority 100"]
        sentinel = [
            f"bind 10.0.0.{host} 127.0.0.1", "port 26379", "sentinel monitor shop 10.0.0.1 6379 2",
            "sentinel down-after-milliseconds shop 3000", "sentinel failover-timeout shop 8000",
            "sentinel auth-pass shop secret", f"sentinel myid {str(host) * 40}",
        ]
        if host > 1:
            server.append("replicaof 10.0.0.1 6379")
        if announces:
            server += [f"replica-announce-ip 10.0.0.{host}", "replica-announce-port 6379"]
            sentinel += [f"sentinel announce-ip 10.0.0.{host}", "sentinel announce-port 26379"]
        if has_accounts:
            server += ["user peer on >secret allchannels +@all", "masteruser peer"]
            sentinel.append("sentinel auth-user shop peer")
        files |= {f"server-{host}": server, f"sentinel-{host}": sentinel}
    return files


def cluster_files() -> Files:
    return {
        f"node-{host}": [
            *server_lines(host), "cluster-enabled yes", "cluster-node-timeout 3000",
            f"cluster-announce-ip 10.0.0.{host}", "cluster-announce-port 6379",
            "cluster-announce-bus-port 16379", "cluster-preferred-endpoint-type ip",
            "cluster-replica-no-failover no",
        ]
        for host in range(1, 7)
    }


def pod_files() -> Files:
    """Returns the nodes of a cluster that share one file, which therefore has no address."""
    return {name: [line for line in lines if "10.0.0." not in line] for name, lines in cluster_files().items()}


def write_inputs(files: Files, form: Format, folder: Path) -> list[str]:
    """Writes the files for the plain servers, and returns the inputs of `drill`."""
    texts = {name: "\n".join([*lines, ""]) for name, lines in files.items()}
    for name, text in texts.items():
        (folder / f"{name}.conf").write_text(text)

    if form == "kubernetes":
        config = {"kind": "ConfigMap", "metadata": {"name": "db"}, "data": {"valkey.conf": texts["node-1"]}}
        (folder / "db.yaml").write_text(f"{json.dumps({'apiVersion': 'v1'} | config)}\n---{STATEFUL_SET}")
        return ["db.yaml"]
    if form == "plain":
        return [f"{name}.conf" for name in files]

    lines = ["networks: {db: {ipam: {config: [{subnet: 10.0.0.0/24}]}}}", "services:"]
    for name, text in texts.items():
        (folder / "mounts" / name).mkdir(parents=True)
        (folder / "mounts" / name / "own.conf").write_text(text)
        kind, host = name.split("-")
        is_sentinel = kind == "sentinel"
        own_address = f"networks: {{db: {{ipv4_address: 10.0.0.{host}}}}}"
        lines += [
            f"  {name}:",
            "    image: valkey/valkey:9.1",
            f"    command: valkey-server /data/own.conf{' --sentinel' if is_sentinel else ''}",
            f"    volumes: ['./mounts/{name}:/data']",
            f"    network_mode: service:server-{host}" if is_sentinel else f"    {own_address}",
        ]
    (folder / "compose.yml").write_text("\n".join([*lines, ""]))
    return ["compose.yml"]


def other_values(word: str) -> list[str]:
    """Returns the values that someone could write in place of this one."""
    if word in ("yes", "no"):
        return ["no" if word == "yes" else "yes"]
    if word.count(".") == 3:
        return ["10.0.0.1", "10.0.0.2", "10.0.0.3", FOREIGN_ADDRESS, "127.0.0.1", "0.0.0.0"]
    if len(word) == 40:
        return ["1" * 40, "2" * 40, "f" * 40]
    if word.isdigit():
        return [str(int(word) + 1), str(int(word) * 2), str(int(word) // 2)]
    known = {"ip": ["hostname"], "on": ["off"], "allchannels": ["resetchannels"], "+@all": ["+@read"]}
    return known.get(word, [word + "2"])


def changed_files(number: int) -> tuple[Files, Format, str]:
    """Returns the files of one case, their format and their change. The first cases have none."""
    kinds: list[tuple[Files, Format]] = [
        (sentinel_files(False, False), "plain"),
        (sentinel_files(True, False), "plain"),
        (sentinel_files(False, True), "plain"),
        (cluster_files(), "plain"),
        (sentinel_files(True, False), "compose"),
        (cluster_files(), "compose"),
        (pod_files(), "kubernetes"),
    ]
    files, form = kinds[number % len(kinds)]
    if number < len(kinds):
        return files, form, f"no change ({form})"

    choices = random.Random(number)
    name = choices.choice(sorted(files))
    line = choices.choice(files[name])
    words = line.split()
    place = choices.randrange(2 if words[0] == "sentinel" else 1, len(words))
    words[place] = choices.choice([value for value in other_values(words[place]) if value != words[place]])

    # A mistake in a template is in every file that has the line.
    names = sorted(files) if choices.random() < 0.4 or form == "kubernetes" else [name]
    names = [other for other in names if line in files[other]]
    for other in names:
        files[other][files[other].index(line)] = " ".join(words)
    return files, form, f"{', '.join(names)} ({form}): `{line}` became `{' '.join(words)}`"


@dataclass
class Result:
    binds_foreign_address: bool
    plain_failure: str
    code: int
    code_without_server: int
    start: dict[str, str]


def run_case(number: int, rebound: Path, server: Path) -> Result:
    files, form, change = changed_files(number)
    with tempfile.TemporaryDirectory() as folder:
        inputs = write_inputs(files, form, Path(folder))

        def drill(path: Path) -> subprocess.CompletedProcess[str]:
            command = [str(rebound), *DRILL.split(), *inputs]
            environment = os.environ | {"PATH": str(path)}
            return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)

        with_server, without_server = drill(server.parent), drill(Path(folder))
        script = Path(__file__).with_name("namespaced_servers.py")
        command = ["unshare", "--net", "--pid", "--kill-child", "--mount-proc", sys.executable, "-B", str(script)]
        plain = subprocess.run([*command, str(server), folder], stdout=subprocess.PIPE, text=True, check=True)

    start = json.loads(with_server.stdout or "{}").get("start", {})
    is_foreign = form == "plain" and "`bind " in change and FOREIGN_ADDRESS in change
    result = Result(is_foreign, plain.stdout.strip(), with_server.returncode, without_server.returncode, start)
    print(
        f"case {number}: {change}\n  plain servers: {result.plain_failure or 'work'}\n"
        f"  exit code {result.code}, and {result.code_without_server} without a server. "
        f"{start.get('summary', '')} {start.get('evidence', '')}",
        flush=True,
    )
    return result


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rebound", type=Path)
    parser.add_argument("server", type=Path, help="a file named valkey-server")
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--cases", type=int, default=300)
    parser.add_argument("--jobs", type=int, default=6)
    options = parser.parse_args()
    if subprocess.run("unshare --net ip link add name b type bridge", shell=True, check=False).returncode:
        print("!! this machine gives no network namespace")
        sys.exit(77)

    rebound, server = options.rebound.resolve(), options.server.absolute()
    numbers = range(options.first, options.first + options.cases)
    with ThreadPoolExecutor(options.jobs) as pool:
        results = list(pool.map(lambda number: run_case(number, rebound, server), numbers))

    broken = [result for result in results if result.plain_failure]
    working = [result for result in results if not result.plain_failure]
    false_passes = sum(result.code == 0 for result in broken)
    undecidable = sum(result.code == 0 and result.binds_foreign_address for result in broken)
    unstarted_passes = sum(result.code_without_server == 0 and not result.binds_foreign_address for result in broken)
    false_alarms = sum("evidence" in result.start for result in working)
    print(
        f"Of {len(broken)} deployments that fail on plain servers, {false_passes} exit with 0. Of those, "
        f"{undecidable} bind an address that their host lacks, which no file shows.\n"
        f"Apart from that kind, {unstarted_passes} exit with 0 without a server.\n"
        f"Of {len(working)} that work, {sum(result.code != 0 for result in working)} do not exit with 0, "
        f"and the start of the files fails {false_alarms}."
    )

    has_both = has_decided_each(["passed", "failed"], (result.start.get("result", "") for result in results))
    is_right = (
        false_passes == undecidable
        and unstarted_passes <= MAX_FALSE_PASSES_WITHOUT_SERVER * len(results)
        and false_alarms <= MAX_FALSE_ALARMS * len(working)
    )
    sys.exit(0 if has_both and is_right else 1)


if __name__ == "__main__":
    main()
