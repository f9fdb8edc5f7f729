"""Runs the guide's examples for Go, Cargo and Jest, and reads each runner's own reports."""

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest

DOCS = Path(__file__).resolve().parents[3] / "docs"


def from_guide(heading):
    section = (DOCS / "programs.md").read_text().split(f"#### {heading}\n")[1]
    return re.search(r"```sh[^\n]*\n(.*?)\n```", section, re.DOTALL)[1]


def shell(folder, line, codes=(0,)):
    ended = subprocess.run(
        ["bash", "-ec", line], cwd=folder, capture_output=True, text=True, check=False
    )
    assert ended.returncode in codes, ended.stdout + ended.stderr
    return ended.stdout


@pytest.fixture
def go_module(tmp_path):
    files = {
        "go.mod": "module shop\ngo 1.19\n",
        "orders/failover_test.go": (DOCS / "examples/on-request/failover_test.go").read_text(),
        "plain/plain.go": "package plain\nfunc One() int { return 1 }\n",
        "plain/one_test.go": 'package plain\nimport "testing"\nfunc TestOne(*testing.T) { One() }',
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    return tmp_path


def test_go_has_its_events_and_its_coverage_profile(go_module):
    output = shell(go_module, f"{from_guide('Go')} -json -coverprofile simulated.out")
    shell(go_module, "go test -coverprofile plain.out ./plain")

    events = map(json.loads, output.splitlines())
    passed = {event.get("Test", event["Package"]) for event in events if event["Action"] == "pass"}
    assert passed == {"shop/orders", "TestCounterSurvives", "shop/plain", "TestOne"}
    assert (go_module / "simulated.out").read_text() == (go_module / "plain.out").read_text()


def test_go_replays_the_same_trace_after_deleting_its_binary(go_module):
    wrapper = "rebound test --on-request --transparent --max-outage 1ms --json --out report.json --"
    shell(go_module, f"go test -exec '{wrapper}' -coverprofile c.out ./orders", codes=[1])
    report = json.loads((go_module / "orders/report.json").read_text())

    command = report["replay"].replace("rebound replay", "rebound run --json")
    assert json.loads(shell(go_module, command, range(5)))["trace_hash"] == report["trace_hash"]


def test_cargo_runs_binaries_with_and_without_a_failover(tmp_path):
    shop = shutil.copytree(DOCS / "examples/test-runners/cargo", tmp_path / "shop")
    shell(shop, "cargo init --lib --vcs none")
    (shop / "src/lib.rs").write_text(
        '#[test] fn has_variables() { std::env::var("CARGO_MANIFEST_DIR").unwrap(); }'
    )

    lines = shell(shop, from_guide("Cargo")).splitlines()

    assert "test has_variables ... ok" in lines
    assert "test the_counter_survives ... ok" in lines


def test_jest_keeps_its_reports_with_real_paths(tmp_path):
    shop = shutil.copytree(DOCS / "examples/test-runners/jest", tmp_path / "shop")
    shell(shop, "npm init --yes; npm install --no-audit jest@30.5.2 ioredis@6.2.0")

    report = json.loads(shell(shop, f"{from_guide('Jest')} --json"))

    assert report["numPassedTests"] == 2
    assert report["testResults"][0]["name"] == str(shop / "tests/cart.test.js")
    assert (shop / "coverage/lcov-report/index.html").exists()
