"""Excerpts of recipes, and the drivers that are built with them."""

import fcntl
import hashlib
import os
import re
import shlex
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from matrix import RECIPES, ROOT, SCORECARD, TARGET, Cell, Library
from outcome import InvalidRunError


@dataclass(frozen=True)
class Driver:
    library: Library
    mode: str
    # None stands for the library's defaults.
    excerpt: str | None

    def digest(self) -> str:
        """Returns a hash of the client's code, which comments do not change."""
        library = self.library
        files = [file for glob in library.sources for file in sorted(SCORECARD.glob(glob))]
        texts = [library.command, self.excerpt or "", *(file.read_text() for file in files)]
        return hash_text("\n".join(strip_comments(text) for text in texts))

    def build(self, rebound: Path | None = None) -> list[str]:
        """Returns the command, without its case. It runs in SCORECARD."""
        library = self.library
        install(library.language, rebound)

        script = SCORECARD / library.language / "build"
        version = hash_text(self.digest() + script.read_text())
        folder = TARGET / "drivers" / f"{library.name}-{self.mode}-{version}"
        with lock(folder.name):
            if not (folder / ".built").exists():
                folder.mkdir(parents=True, exist_ok=True)
                if self.excerpt is not None:
                    (folder / library.recipe).write_text(self.excerpt)
                run_tool([script, library.name, self.mode, folder], rebound)
                (folder / ".built").touch()

        relative = str(folder.relative_to(SCORECARD))
        command = shlex.split(library.command.replace("{folder}", relative))
        return [*command, "defaults" if self.excerpt is None else "recipe"]


def driver_of(cell: Cell) -> Driver:
    library = cell.library
    if cell.settings == "defaults":
        return Driver(library, cell.mode, None)

    block = "unlimited" if cell.case == "endless" else str(library.longest_block(cell.mode))
    excerpt = render_excerpt(library.recipe, cell.mode, block, library.version)
    return Driver(library, cell.mode, excerpt)


@cache
def render_excerpt(recipe: str, mode: str, block: str, version: str) -> str:
    """Returns the text that a report would print."""
    built = ROOT / os.environ.get("CARGO_TARGET_DIR", "target") / "debug/examples/excerpt"
    program = Path(os.environ.get("REBOUND_EXCERPT", built)).resolve()
    if not program.exists():
        sys.exit(f"{program} is absent: run `cargo build --workspace --example excerpt`")

    options = ["--block", block]
    if version:
        options += ["--version", version]
    return run_tool([program, RECIPES / recipe, mode, *options], None)


@cache
def install(language: str, rebound: Path | None) -> None:
    with lock(language):
        script = SCORECARD / language / "install"
        if code := subprocess.call([script], cwd=SCORECARD, env=tool_environment(rebound)):
            sys.exit(code)


def tool_environment(rebound: Path | None) -> dict[str, str]:
    return os.environ | ({"REBOUND": str(rebound)} if rebound else {})


def run_tool(command: list[str | Path], rebound: Path | None) -> str:
    environment = tool_environment(rebound)
    ended = subprocess.run(
        command, cwd=SCORECARD, env=environment, capture_output=True, text=True, check=False
    )
    if ended.returncode:
        raise InvalidRunError(f"{shlex.join(map(str, command))}:\n{ended.stdout}{ended.stderr}")
    return ended.stdout


@contextmanager
def lock(name: str) -> Iterator[None]:
    """Excludes other threads and other processes."""
    folder = TARGET / "locks"
    folder.mkdir(parents=True, exist_ok=True)
    with (folder / name).open("w") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


def strip_comments(text: str) -> str:
    comment = re.compile(r"\s*($|#$|# |//|/\*\*|\*$|\* |\*/)")
    return "\n".join(line for line in text.splitlines() if not comment.match(line))


def hash_text(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:12]
