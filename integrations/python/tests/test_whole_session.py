"""Sessions with `--rebound`."""

import sys

import pytest

SENTINEL = "--rebound=sentinel"
CRASH = """
def test_crash(rebound):
    shop.call("GET order")
    rebound.failover("crash")
    rebound.wait_recovered()
"""


def test_without_the_option_only_users_of_the_fixture_are_skipped(run):
    result = run(CRASH + "def test_other(): pass")
    result.assert_outcomes(passed=1, skipped=1)
    result.stdout.fnmatch_lines(["*pass --rebound=MODE"])


def test_a_failure_shows_its_diagnosis_and_its_command(run, pytester):
    others = "import pytest\ndef test_skip(): pytest.skip('no')\ndef test_other(rebound): pass"
    result = run(f"{CRASH}    assert 1 == 2\n{others}", SENTINEL)
    result.assert_outcomes(failed=1, skipped=1, passed=1)
    detection = "*phase*Sentinels*(down-after-milliseconds)"
    result.stdout.fnmatch_lines(["E*1 == 2", detection, "Repeat: pytest *--rebound=*"])
    assert 'failures="1"' in (pytester.path / "j.xml").read_text()


def test_a_limit_fails_its_test(run, pytester):
    result = run(CRASH, SENTINEL, "--rebound-args=--max-outage=1s")
    assert 'failures="1"' in (pytester.path / "j.xml").read_text()
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*the limit is 1s."])


@pytest.mark.parametrize(
    ("source", "message"),
    [
        ("import absent", "No module named 'absent'"),
        ("def test_idle(rebound): pass", "started no failover"),
        ("def test_armed(rebound): rebound.failover('crash', after='GET')", "no request has"),
        (
            (
                "def test_late(rebound, request):\n"
                "    request.addfinalizer(rebound.wait_recovered)\n"
                "    shop.call('GET order')\n"
                "    rebound.failover('crash')"
            ),
            "before the failover affected it",
        ),
        (CRASH.replace('shop.call("GET order")', ""), "sent no data request"),
        (CRASH + "    import os; os._exit(0)", "did not finish"),
        (CRASH + "def test_own(rebound): rebound.send('FAILED', 'bad')", "failed: bad"),
    ],
)
def test_a_session_that_proves_nothing_fails(run, pytester, source, message):
    result = run(source, SENTINEL)
    assert result.ret != 0
    assert 'errors="0" failures="0"' not in (pytester.path / "j.xml").read_text()
    assert message in result.stdout.str()


def test_the_clean_up_of_unittest_does_not_meet_the_failover(run):
    source = """
import pytest, unittest
from rebound_valkey import Rebound
pytestmark = pytest.mark.usefixtures("rebound")
class Plain(unittest.TestCase):
    def setUp(self): shop.call("GET order")
    def tearDown(self): Rebound().wait_recovered()
    def test_early(self): Rebound().failover("crash")
    def test_waits(self): Rebound().failover("crash"); Rebound().wait_recovered()
class Async(unittest.IsolatedAsyncioTestCase):
    def setUp(self): shop.call("GET order")
    async def asyncTearDown(self): Rebound().wait_recovered()
    async def test_early(self): Rebound().failover("crash")
"""
    result = run(source, SENTINEL)
    result.assert_outcomes(failed=2, passed=1)
    result.stdout.fnmatch_lines(2 * ["*test_early: crash: not-tested*"])


def test_no_test_finds_the_keys_of_another(run):
    source = """
import pytest, valkey
from rebound_valkey import Rebound
@pytest.fixture
def db():
    db = valkey.Sentinel(Rebound().sentinels).master_for("mymaster")
    db.incr("count")
    yield db
    db.incr("count")
def test_plain(db): pass
@pytest.mark.parametrize("text", "ab")
def test_count(db, rebound, text):
    rebound.send("ATTACH", text)
    assert db.get("count") == b"1"
"""
    run(source + CRASH, SENTINEL).assert_outcomes(passed=4)


def test_an_empty_session_keeps_its_exit_code(run):
    assert run("pass", SENTINEL).ret == pytest.ExitCode.NO_TESTS_COLLECTED


@pytest.mark.parametrize("options", [[], ["--collect-only"], ["-n2"]])
def test_the_hooks_of_the_project_reach_no_real_server(run, pytester, real_server, options):
    port = real_server.getsockname()[1]
    hooks = f"""
import socket
def pytest_sessionstart():
    with socket.create_connection(("localhost", {port}), 1) as link:
        link.sendall(b"FLUSHDB\\r\\n")
        assert link.recv(9) == b"+OK\\r\\n"
"""
    pytester.makepyfile(pytest_hooks=hooks)
    pytester.makeconftest(
        f"{hooks}def pytest_addoption(parser): parser.addoption('--own'); parser.addini('own', '')"
    )
    common = ["--rebound=dns", f"--rebound-args=--map localhost:{port}=db", "--own=1"]
    result = run(CRASH, *common, *options, plugins=["pytest_hooks", "xdist"], settings="own = 1")

    assert result.ret == 0
    assert "test_crash" in result.stdout.str()
    with pytest.raises(BlockingIOError):
        real_server.accept()


def test_a_failover_and_the_ordinary_tests_do_not_affect_each_other(run):
    source = f"""
def test_before(): assert shop.call("INCR a") == ":1"
{CRASH}
def test_after(): assert shop.call("INCR a") == ":2"
def test_error(): assert shop.call("LPUSH a 1").startswith("-WRONGTYPE")
"""
    run(source, "--rebound=dns", "--rebound-args=--max-outage=10s").assert_outcomes(passed=4)
    run(source, "--rebound=dns", "-m", "rebound").assert_outcomes(passed=1)


def test_a_selection_without_the_fixture_needs_no_failover(run):
    run(CRASH + "def test_other(): assert False", SENTINEL).assert_outcomes(passed=1, failed=1)
    result = run(CRASH + "def test_other(): pass", SENTINEL, "--lf")
    result.assert_outcomes(passed=1)
    assert result.ret == 0


def test_a_blocked_event_loop_gets_a_warning(run):
    source = """
import asyncio
async def wait(rebound): shop.survive(rebound)
def test_blocks(rebound): asyncio.run(wait(rebound))
"""
    result = run(source, "--rebound=dns")
    result.assert_outcomes(passed=1, warnings=1)
    result.stdout.fnmatch_lines(["*shop.py:*RuntimeWarning: *blocks the event loop*"])


def test_a_command_that_the_model_lacks_is_a_usage_error(run):
    result = run(CRASH + "    shop.call('SCARD a')", "--rebound=dns")
    assert result.ret == pytest.ExitCode.USAGE_ERROR
    result.stderr.fnmatch_lines(["*apt install valkey-server*"])


def test_pytest_also_runs_as_the_command_of_rebound(run, pytester):
    run(CRASH + "@pytest.mark.rebound\ndef test_marked(): pass", "--collect-only")
    options = ["--on-request", "--version=9.1"]
    result = pytester.run("rebound", "test", *options, "--", sys.executable, "-m", "pytest")
    assert result.ret == 0
    result.stdout.fnmatch_lines(["*1 passed, 1 skipped*"])
