"""Compares the replies of the model and of a real server in the cells of one state."""

import re
import zlib
from dataclasses import replace
from pathlib import Path

import states
from cells import DB_AND_TIMEOUT, REQUESTS, SLOTS, TARGET, Cell, list_cells
from runs import Comparison, Received, Script, Server, run
from states import State


def select_cells(state: State, step: int, offset: int) -> list[Cell]:
    """Returns the witnesses of a state, and one in `step` of its other cells."""
    witnesses = [state.witness(node) for node in state.witnesses]
    cells = list_cells(state.nodes(), state.slots())
    others = [cell for cell in cells if cell not in witnesses and state.has_cell(cell)]
    # A fixed order that is unrelated to the dimensions, so that no step misses one of their values.
    others.sort(key=lambda cell: zlib.crc32(f"{state.name}{cell}".encode()))
    return witnesses + others[offset % step :: step]


def write_script(state: State, server: Server, cells: list[Cell]) -> Script:
    """Returns the script in which cell N has connection N. Two further ones create the keys."""
    source, target = len(cells), len(cells) + 1
    seeds: dict[str | None, list[str]] = {"a": [], "b": [], None: []}
    earlier, requests = {}, {}
    moves: list[str] = []
    for number, cell in enumerate(cells):
        holder = SLOTS[cell.slot].holder
        for command in cell.name_keys(cell.seeding(), number):
            seeds[holder] += ["ASKING", command] if holder == "b" else [command]
        if state.moves_keys and cell.slot == "migrating, keys at the source":
            moves += cell.name_keys([f"MIGRATE {TARGET} KEY {DB_AND_TIMEOUT}"], number)
        earlier[number], requests[number] = (cell.name_keys(each, number) for each in cell.pipelines())

    nodes = [cell.node for cell in cells] + ["a", "b" if state.is_cluster else "a"]
    rounds = [
        (states.SEED_SOURCE, {source: seeds["a"]}),
        (states.SEED_TARGET, {target: seeds["b"]}),
        (states.SEND_EARLIER, earlier),
        (states.ENTER - 0.1, {source: moves}),
        (states.SEND, requests),
        (states.COLLECT, {}),
        (states.END, {}),
    ]
    return Script(state.scenario(server), nodes, rounds)


def transcript(received: Received, number: int) -> str:
    """Returns a connection's replies before the state, in it and after it, separated by bars."""
    before, entering, inside, after = (each.get(number, []) for each in received[-4:])
    return " ".join([*before, "|", *entering, *inside, "|", *after])


def run_both(rebound: Path, state: State, server: Server, cells: list[Cell], seed: int) -> dict[Cell, tuple[str, str]]:
    """Returns each cell's transcripts on the model and on the server."""
    script = write_script(state, server, cells)
    model, real = run(rebound, script, [], seed), run(rebound, script, [str(server.path)], seed)
    return {cell: (transcript(model, number), transcript(real, number)) for number, cell in enumerate(cells)}


def may_have_hung(server: Server, model: str, real: str) -> bool:
    """Returns whether the server may have met a known defect that the model lacks.

    Before 9.1.2, Valkey 9 stops reading a pipeline that arrives in two reads while one of its commands
    waits (PR 4531). The simulated kernel splits one delivery in 100, so another run avoids that.
    """
    is_affected = server.is_valkey_since(9) and server.release < (9, 1, 2)
    return is_affected and real != model and model.startswith(real.rstrip(" |"))


def has_lost_timeout(server: Server, cell: Cell, model: str, real: str) -> bool:
    """Returns whether a postponed blocking call waits for ever, in a release that is known for that.

    The model of Redis 8.0 to 8.4 follows the later patch releases, which have the fix (PR 14165).
    """
    is_affected = server.product == "redis" and (8, 0, 0) <= server.release <= (8, 0, 2)
    # RESP2 and RESP3 write the reply of an expired call differently.
    expires_only_on_the_model = model.startswith((f"{real} nil(*)", f"{real} _"))
    return is_affected and cell.request == "blocking call that expires" and expires_only_on_the_model


def inquire(rebound: Path, state: State, server: Server) -> list[str]:
    """Returns a problem if the server's own account does not show the state."""
    if state.inquiry is None:
        return []

    # The inquiry has a run of its own, so that both sides of a comparison get the same requests.
    rounds = [(states.SEND, {0: [state.inquiry.command]}), (states.COLLECT, {}), (states.END, {})]
    script = Script(state.scenario(server), [state.inquiry.node], rounds)
    reply = " ".join(run(rebound, script, [str(server.path)], seed=1)[-2].get(0, []))
    if re.search(state.inquiry.pattern, reply):
        return []
    return [f"the servers are not in the state: {state.inquiry} has the reply {reply}"]


def witness_problems(rebound: Path, state: State, server: Server, real: dict[Cell, str]) -> list[str]:
    """Returns the signs that the servers, whose transcripts are `real`, were not in the state."""
    problems = [
        f"the servers are not in the state: {node} replies {replies}, expected {pattern}"
        for node, pattern in state.witnesses.items()
        if not re.search(pattern, replies := real[state.witness(node)])
    ]
    return problems + inquire(rebound, state, server)


def test_witnesses(rebound: Path, state: State, server: Server) -> Comparison:
    """Runs a state without its steps, which its witnesses must notice."""
    steady = replace(state, steps=[])
    cells = [state.witness(node) for node in state.witnesses]
    received = run(rebound, write_script(steady, server, cells), [str(server.path)], seed=1)
    real = {cell: transcript(received, number) for number, cell in enumerate(cells)}

    if witness_problems(rebound, steady, server, real):
        return Comparison(0, "a witness notices that", [])
    return Comparison(0, "no witness notices that", ["the state needs a witness or an inquiry of its own"])


def breaks_later_scripts(server: Server, cell: Cell) -> bool:
    """Returns whether the cell meets a defect that the model lacks, and that would spoil other cells.

    Once a script's command has spanned slots, a node of Valkey 9 refuses the keys of later scripts too.
    """
    return server.is_valkey_since(9) and REQUESTS[cell.request].spans_slots_in_script


def compare(rebound: Path, state: State, server: Server, cells: list[Cell]) -> Comparison:
    """Runs the cells on both sides."""
    cells = [cell for cell in cells if not breaks_later_scripts(server, cell)]
    transcripts = run_both(rebound, state, server, cells, seed=1)
    repeated = 0
    for seed in (2, 3):
        hung = [cell for cell, (model, real) in transcripts.items() if may_have_hung(server, model, real)]
        if hung:
            repeated += len(hung)
            transcripts |= run_both(rebound, state, server, hung, seed)

    differing = {cell: (model, real) for cell, (model, real) in transcripts.items() if model != real}
    known = [cell for cell, (model, real) in differing.items() if has_lost_timeout(server, cell, model, real)]
    problems = witness_problems(rebound, state, server, {cell: real for cell, (_, real) in transcripts.items()})
    problems += [
        f"{cell}\n        model: {model}\n        real:  {real}"
        for cell, (model, real) in differing.items()
        if cell not in known
    ]

    summary = f"{len(cells) - len(differing)} of {len(cells)} cells are equal"
    if known:
        summary += f"; {len(known)} lost their timeout, which is a known difference"
    if repeated:
        summary += f"; {repeated} ran again after a split pipeline hung"
    return Comparison(len(cells), summary, problems)
