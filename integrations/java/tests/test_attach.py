"""Attaches an agent to a simulated JVM, as Mockito and Byte Buddy do. It needs only a JDK."""

import json
import subprocess
from pathlib import Path

import pytest

SOURCE = Path(__file__).resolve().parent / "Attach.java"
SIMULATE = ["rebound", "test", "--on-request", "--transparent", "--json", "--out", "report.json"]


def run(folder: Path, *command: str) -> str:
    ended = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    assert ended.returncode == 0, ended.stdout + ended.stderr
    return ended.stdout


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("attach")
    (folder / "manifest").write_text("Agent-Class: Attach\n")
    run(folder, "javac", "-d", ".", str(SOURCE))
    run(folder, "jar", "cfm", "attach.jar", "manifest", "Attach.class")
    return folder


@pytest.mark.parametrize(("is_allowed", "attacher"), [("true", "itself"), ("false", "a child")])
def test_an_agent_is_attached_reproducibly(folder: Path, is_allowed: str, attacher: str) -> None:
    java = ["java", f"-Djdk.attach.allowAttachSelf={is_allowed}", "-cp", "attach.jar", "Attach"]
    report = folder / "report.json"

    hashes = []
    for _ in range(2):
        assert run(folder, *SIMULATE, "--", *java) == f"attached by {attacher}\n"
        hashes.append(json.loads(report.read_text())["trace_hash"])
        report.unlink()

    assert hashes[0] == hashes[1]
