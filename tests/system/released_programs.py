#!/usr/bin/env python3
"""Compiles the Rust programs of each release against the current crates, and runs them.

    tests/system/released_programs.py [RELEASE…]        by default those in tests/compat/releases

The programs are the examples, benchmarks and documentation examples in the release's commit. They
are compiled with rustc against the libraries of the test build, because a Cargo project of their
own would compile every crate again. Exits with 1 if a program fails, and otherwise with 77 if the
clone lacks a release's commit.
"""

import json
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]

# The arguments of the programs that need some. A benchmark without `--bench` runs once as a test.
ARGUMENTS = {
    "cluster": ["--bench", "12"],
    "compact-recording": [str(ROOT / "sim/conform/tests/recordings/9.1.2/S1-to-1.jsonl.gz"), "out"],
    "findings": ["scenarios/handover-slow.json", "1", "8.0.0-rc1"],
    "long_run": ["--bench", "scenarios/handover-slow.json"],
}

# The programs that are compiled but not run, with the reason.
COMPILED_ONLY = {
    "instructions": "it needs Valgrind, and its budgets are those of the release",
    "large_cluster": "it needs real servers",
    "real_time": "it needs real servers",
    "rediscover": "it searches for half an hour",
}

# The programs that no longer compile, with the reason. CHANGELOG.md names these breaks.
KNOWN_BREAKS = {
    "d236899:sim/examples/compact-recording.rs": "rebound_sim::conform is now a crate above it",
}


def cargo(*arguments: str) -> str:
    command = ["cargo", *arguments, "--locked"]
    return subprocess.run(command, cwd=ROOT, check=True, stdout=subprocess.PIPE, text=True).stdout


def library_flags() -> list[str]:
    """Builds the libraries, and returns the flags that give rustc all direct dependencies."""
    metadata = json.loads(cargo("metadata", "--format-version=1"))
    direct = set(metadata["workspace_members"])
    for node in metadata["resolve"]["nodes"]:
        if node["id"] in metadata["workspace_members"]:
            direct.update(node["dependencies"])
    # With these targets, Cargo selects the dependencies of the tests and of the benchmarks.
    targets = ["--lib", "--examples", "--bench", "engine"]
    messages = cargo("build", "--workspace", *targets, "--message-format=json-render-diagnostics")
    libraries = {}
    for message in map(json.loads, messages.splitlines()):
        if message["reason"] != "compiler-artifact" or message["package_id"] not in direct:
            continue
        # The copies of dependencies for build scripts and macros have no debug assertions.
        is_ours = message["package_id"] in metadata["workspace_members"]
        if is_ours or message["profile"]["debug_assertions"]:
            for file in message["filenames"]:
                if file.endswith(".rlib"):
                    libraries[message["target"]["name"]] = file
    flags = ["--edition=2024", f"-Ldependency={metadata['target_directory']}/debug/deps"]
    return flags + [f"--extern={name}={file}" for name, file in libraries.items()]


def failure(command: list[str], tree: Path, package: Path) -> str | None:
    """Runs a command with Cargo's variables, and returns its output if it fails."""
    variables = {"CARGO_MANIFEST_DIR": str(package), "CARGO_PKG_NAME": package.name}
    ended = subprocess.run(
        command, cwd=tree, env=os.environ | variables, capture_output=True, text=True, check=False
    )
    if ended.returncode == 0:
        return None
    return f"{ended.stdout}{ended.stderr}{command[0]} exited with {ended.returncode}"


def check_program(release: str, tree: Path, source: Path, flags: list[str]) -> bool:
    name = f"{release}:{source.relative_to(tree)}"
    package = next(folder for folder in source.parents if (folder / "Cargo.toml").exists())
    binary = str(tree / "program")
    is_run = source.stem not in COMPILED_ONLY
    emit = "--emit=link" if is_run else "--emit=metadata"
    rustc = ["rustc", str(source), "--cap-lints=allow", emit, "-o", binary, *flags]
    problem = failure(rustc, tree, package)
    result = "runs" if is_run else f"compiles, and is not run: {COMPILED_ONLY[source.stem]}"
    if name in KNOWN_BREAKS:
        problem = None if problem else "it compiles again; remove it from KNOWN_BREAKS"
        result = f"does not compile, as is known: {KNOWN_BREAKS[name]}"
    elif is_run and not problem:
        problem = failure([binary, *ARGUMENTS.get(source.stem, [])], tree, package)
    print(f"{name} FAILED\n{problem}" if problem else f"{name} {result}", flush=True)
    return problem is None


def check_documentation(release: str, tree: Path, flags: list[str]) -> bool:
    """Collects the code blocks of all doc comments in one Markdown file, and tests that."""
    sections = []
    for source in sorted(tree.glob("sim/**/src/**/*.rs")):
        comments = "\n".join(re.findall(r"^ *//[/!] ?(.*)$", source.read_text(), re.MULTILINE))
        for block in re.findall(r"^```.*?^```$", comments, re.MULTILINE | re.DOTALL):
            if not block.startswith("```text"):
                sections.append(f"# {source.relative_to(tree)}\n\n{block}\n\n")
    if not sections:
        print(f"{release} has no documentation examples")
        return True
    (tree / "examples.md").write_text("".join(sections))
    problem = failure(["rustdoc", "--test", "examples.md", *flags], tree, tree)
    name = f"{release}: {len(sections)} documentation examples"
    print(f"{name} FAILED\n{problem}" if problem else f"{name} pass", flush=True)
    return problem is None


def check_release(release: str, archive: bytes, flags: list[str]) -> bool:
    with tempfile.TemporaryDirectory() as folder:
        tree = Path(folder)
        subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
        patterns = ["sim/**/examples/*.rs", "sim/**/benches/*.rs", "benches/*.rs"]
        sources = sorted(source for pattern in patterns for source in tree.glob(pattern))
        if not sources:
            sys.exit(f"{release} has no programs below sim/")
        results = [check_program(release, tree, source, flags) for source in sources]
        return check_documentation(release, tree, flags) and all(results)


def main() -> int:
    recorded = sorted(path.name for path in (ROOT / "tests/compat/releases").iterdir())
    flags = library_flags()
    has_failed = is_incomplete = False
    for release in sys.argv[1:] or recorded:
        command = ["git", "archive", release]
        archive = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, check=False)
        if archive.returncode != 0:
            print(f"!! this clone lacks the commit {release} (git fetch --unshallow)")
            is_incomplete = True
        elif not check_release(release, archive.stdout, flags):
            has_failed = True
    return 1 if has_failed else 77 if is_incomplete else 0


if __name__ == "__main__":
    sys.exit(main())
