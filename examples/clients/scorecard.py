#!/usr/bin/env python3
"""Takes the client libraries through `rebound test`, and prints the tables of reports/clients.md."""

import argparse
import json
import shlex
import subprocess
import sys
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
PYTHON = "target/python/bin/python python"
MODES = ["dns", "sentinel", "cluster"]
# phpredis can query a Sentinel, but leaves the failover to the application.
NO_SENTINEL = ["valkey-glide", "phpredis"]
PYTHON_TIMEOUTS = {"socket_timeout": 1, "socket_connect_timeout": 1}
IOREDIS_SETTINGS = {"socketTimeout": 1000, "connectTimeout": 1000, "reconnectOnError": "READONLY"}

# Each library's command, and the settings with which its failures are tried again.
LIBRARIES: dict[str, tuple[str, dict[str, Any]]] = {
    "valkey-py": (f"{PYTHON}/valkey_py.py", PYTHON_TIMEOUTS),
    "redis-py": (f"{PYTHON}/redis_py.py", PYTHON_TIMEOUTS),
    "valkey-glide": (f"{PYTHON}/valkey_glide.py", {}),
    "ioredis": ("node node/ioredis.mjs", IOREDIS_SETTINGS),
    "iovalkey": ("node node/iovalkey.mjs", IOREDIS_SETTINGS),
    "node-redis": (
        "node node/node-redis.mjs",
        {"socket": {"socketTimeout": 1000, "connectTimeout": 1000, "reconnectStrategy": 100}},
    ),
    "redis-rs": (
        "target/debug/redis-rs",
        {
            "response_timeout": 1,
            "connection_timeout": 1,
            "set_read_timeout": 1,
            "get_connection_with_timeout": 1,
        },
    ),
    "fred": (
        "target/debug/fred",
        {"unresponsive.max_timeout": 1, "connection_timeout": 1, "internal_command_timeout": 1},
    ),
    "go-redis": ("target/go-redis-9.17", {"DialTimeout": 1, "ReadTimeout": 1}),
    "phpredis": ("php php/phpredis.php", {"timeout": 1, "read_timeout": 1}),
    "redis-rb": ("ruby ruby/redis_rb.rb", {"timeout": 1}),
}


def test(words: list[str], command: str, settings: dict[str, Any]) -> dict[str, Any]:
    """Returns the result of each failover's first combination."""
    words = [*words, "--max-time=0", "--format=json", "--keep=target/scorecard"]
    words += [f"--plain-env=SETTINGS={json.dumps(settings)}", "--", *command.split()]
    ended = subprocess.run(words, cwd=HERE, stdout=subprocess.PIPE, check=False)
    if ended.returncode not in (0, 1, 3):
        sys.exit(f"{shlex.join(words)} exited with {ended.returncode}")
    return {row["failover"]: row for row in json.loads(ended.stdout)["programs"][0]["failovers"]}


def cell(row: dict[str, Any]) -> str:
    if row["verdict"] == "clean":
        worst = row["worst"]
        loss = f", loses {worst['lost_writes']}" if worst["lost_writes"] else ""
        return f"{worst['outage_ns'] / 1e9:.1f} s{loss}"
    return f"**{row['failures'][0]['check']}**" if row["failures"] else "inconclusive"


def column(words: list[str], command: str, settings: dict[str, Any]) -> dict[str, str]:
    """Returns a cell for each failover. An arrow leads to the result with the settings."""
    rows = test(words, command, {})
    cells = {name: cell(row) for name, row in rows.items()}
    failed = ",".join(name for name, row in rows.items() if row["failures"])
    if failed and settings:
        for name, row in test([*words, f"--failover={failed}"], command, settings).items():
            cells[name] += f" → {cell(row)}" if row["verdict"] == "clean" else ""
    return cells


def print_table(heading: str, rows: list[list[str]]) -> None:
    print(f"\n## {heading}\n")
    for row in [rows[0], ["---"] * len(rows[0]), *rows[1:]]:
        print(f"| {' | '.join(row)} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rebound", type=Path, help="the program")
    parser.add_argument("server", type=Path, help="valkey-server")
    options = parser.parse_args()
    words = [str(options.rebound.resolve()), "test", f"--server={options.server.resolve()}"]
    for mode in MODES:
        names = [name for name in LIBRARIES if mode != "sentinel" or name not in NO_SENTINEL]
        columns = [column([*words, f"--mode={mode}"], *LIBRARIES[name]) for name in names]
        rows = [[failover, *(cells[failover] for cells in columns)] for failover in columns[0]]
        print_table(f"`--mode {mode}`", [["Failover", *names], *rows])
    tried = [[name, f"`{json.dumps(own)}`"] for name, (_, own) in LIBRARIES.items() if own]
    print_table("Settings", [["Library", "Settings behind an arrow"], *tried])


if __name__ == "__main__":
    main()
