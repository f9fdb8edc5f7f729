"""Tests of the installed plugin. `.ci/test-runners` runs them."""

import pytest

CRASH = """
def test_crash(rebound):
    rebound.failover("crash")
    rebound.wait_recovered()
"""


def run(pytester: pytest.Pytester, source: str, options: str = "") -> pytest.RunResult:
    pytester.makepyfile(source)
    arguments = f"--rebound-args=--behaviour=9.1 {options}"
    return pytester.runpytest_subprocess("--rebound=sentinel", arguments, "--junitxml=j.xml", "-rs")


def test_without_the_option_only_users_of_the_fixture_are_skipped(pytester: pytest.Pytester):
    pytester.makepyfile(CRASH + "def test_other(): pass")
    result = pytester.runpytest_subprocess("-rs")
    result.assert_outcomes(passed=1, skipped=1)
    result.stdout.fnmatch_lines(["*pass --rebound=MODE"])


def test_a_failure_shows_its_diagnosis_and_its_command(pytester: pytest.Pytester):
    others = "import pytest\ndef test_skip(): pytest.skip('no')\ndef test_other(rebound): pass"
    result = run(pytester, f"{CRASH}    assert 1 == 2\n{others}")
    result.assert_outcomes(failed=1, skipped=1, passed=1)
    result.stdout.fnmatch_lines(["E*1 == 2", "*For 2.*Sentinel*", "Repeat: pytest *--rebound=*"])
    assert 'failures="1"' in (pytester.path / "j.xml").read_text()


def test_a_limit_fails_its_test(pytester: pytest.Pytester):
    result = run(pytester, f"import pytest\n@pytest.mark.xfail{CRASH}", "--max-outage=1s")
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
                "    rebound.failover('crash')"
            ),
            "before the failover affected it",
        ),
        (CRASH + "    import os; os._exit(0)", "did not finish"),
        (CRASH + "def test_own(rebound): rebound.send('FAILED', 'bad')", "failed: bad"),
    ],
)
def test_a_session_that_proves_nothing_fails(pytester: pytest.Pytester, source: str, message: str):
    result = run(pytester, source)
    assert result.ret != 0
    assert 'errors="0" failures="0"' not in (pytester.path / "j.xml").read_text()
    assert message in result.stdout.str()


def test_the_clean_up_of_unittest_does_not_meet_the_failover(pytester: pytest.Pytester):
    source = """
import pytest, unittest
from rebound_valkey import Rebound
pytestmark = pytest.mark.usefixtures("rebound")
class Plain(unittest.TestCase):
    def tearDown(self): Rebound().wait_recovered()
    def test_early(self): Rebound().failover("crash")
    def test_waits(self): Rebound().failover("crash"); Rebound().wait_recovered()
class Async(unittest.IsolatedAsyncioTestCase):
    async def asyncTearDown(self): Rebound().wait_recovered()
    async def test_early(self): Rebound().failover("crash")
"""
    result = run(pytester, source)
    result.assert_outcomes(failed=2, passed=1)
    result.stdout.fnmatch_lines(2 * ["*test_early: crash: not-tested*"] + ["*no data request*"])


def test_no_test_finds_the_keys_of_another(pytester: pytest.Pytester):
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
    run(pytester, source + CRASH).assert_outcomes(passed=4)


def test_an_empty_session_keeps_its_exit_code(pytester: pytest.Pytester):
    assert run(pytester, "pass").ret == pytest.ExitCode.NO_TESTS_COLLECTED
