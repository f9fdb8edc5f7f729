#!/usr/bin/env python3
"""Compares the model's replies with those of real servers, in virtual time.

    tests/system/matrix/check_matrix.py REBOUND SERVER… [--sample] [--step N] [--only PATTERN]

The matrix has a cell for each request, kind of connection, node and slot state (cells.py), in each
state of the nodes (states.py). One run holds the nodes in one state, while a program sends the raw
commands of all its cells. Each server, and the model of its release, gets the same run, and every
reply must be equal. Each pair of servers is also compared as primary and replica (pairs.py).

To cover another request, add a line to cells.py. A new state in states.py needs a witness: a reply
that shows that the real servers reached it. `.ci/servers target/servers --matrix` prints the
servers, and `--only 'valkey-9.1.0, cluster, steady'` repeats one comparison.

Exits with 1 if a reply differs, if a run does not reach its state, or if the witnesses of a state
cannot tell it from a steady deployment. Otherwise it exits with 77 if the servers lack some state.
"""

import argparse
import itertools
import os
import re
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import pairs
import replies
from runs import Comparison, Server, identify
from states import STATES

# A sample has one in this many cells of a state.
SAMPLE_STEP = 8
# The most problems that are printed for one comparison.
PRINTED_PROBLEMS = 10

Jobs = dict[str, Callable[[], Comparison]]


def state_jobs(rebound: Path, servers: list[Server], is_sample: bool, step: int) -> Jobs:
    """Returns the comparisons of the matrix. In a sample, the servers take the states in turn."""
    jobs: Jobs = {}
    for number, state in enumerate(STATES):
        able = [server for server in servers if server.is_valkey_since(9) or not state.is_atomic]
        able = [server for server in able if server.is_valkey_since(state.since_valkey) or not state.since_valkey]
        if is_sample and able:
            able = [able[number % len(able)]]
        for server in able:
            cells = replies.select_cells(state, step, offset=servers.index(server))
            jobs[f"{server}, {state}"] = partial(replies.compare, rebound, state, server, cells)
        if able and state.steps:
            jobs[f"{able[-1]}, {state}, without its steps"] = partial(replies.test_witnesses, rebound, state, able[-1])
    return jobs


def pair_jobs(rebound: Path, servers: list[Server], is_sample: bool) -> Jobs:
    """Returns the comparisons of pairs. In a sample, each server replicates only the next one."""
    cases = list(itertools.product(servers, servers, pairs.LOADS))
    if is_sample:
        cases = [(primary, replica, pairs.LOADS[0]) for replica, primary in itertools.pairwise(servers)]
    return {
        f"{replica} replicates {primary}, repl-diskless-load {load}": partial(
            pairs.compare, rebound, primary, replica, load
        )
        for primary, replica, load in cases
    }


def main() -> int:
    """Runs the comparisons, and prints a line for each."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("rebound", type=Path)
    parser.add_argument("servers", type=identify, nargs="+", help="those of `.ci/servers FOLDER --matrix`")
    parser.add_argument("--sample", action="store_true", help="run each state on one server, with some cells")
    parser.add_argument("--step", type=int, help="run one in this many cells of each state")
    parser.add_argument("--only", default="", metavar="PATTERN", help="run the comparisons whose names match")
    arguments = parser.parse_args()

    rebound, servers = arguments.rebound.absolute(), sorted(arguments.servers)
    step = arguments.step or (SAMPLE_STEP if arguments.sample else 1)
    jobs = state_jobs(rebound, servers, arguments.sample, step) | pair_jobs(rebound, servers, arguments.sample)
    jobs = {name: job for name, job in jobs.items() if re.search(arguments.only, name)}
    if not jobs:
        parser.error("no comparison matches --only")

    cells = problems = 0
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        for name, comparison in zip(jobs, pool.map(lambda job: job(), jobs.values()), strict=True):
            cells += comparison.cells
            problems += len(comparison.problems)
            print(f"{'DIFFERS' if comparison.problems else 'agrees '} {name}: {comparison.summary}", flush=True)
            for problem in comparison.problems[:PRINTED_PROBLEMS]:
                print(f"    {problem}", flush=True)

    print(f"{cells} cells in {len(jobs)} comparisons: {problems} differ")
    if problems:
        return 1
    if not arguments.only and not any(server.is_valkey_since(9) for server in servers):
        print("!! atomic migrations were not compared, because they need Valkey 9")
        return 77
    return 0


sys.exit(main())
