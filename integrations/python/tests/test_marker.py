"""Plain pytest with marked tests."""

import json
import re
import shlex

import pytest

SURVIVES = """
@pytest.mark.rebound
def test_survives(rebound):
    shop.survive(rebound)
"""


def traces(result):
    return re.findall(r"seed \d+, trace \w+", result.stdout.str())


def test_ordinary_tests_keep_their_services_and_fixtures(run, pytester, real_server):
    pytester.makepyfile(test_z="import os\ndef test_later(): assert os.path.exists('torn-down')")
    source = f"""
import socket
@pytest.fixture(scope="module")
def cart():
    yield []
    open("torn-down", "x").close()
def test_before(cart):
    socket.create_connection({real_server.getsockname()}).close()
    cart.append("book")
@pytest.mark.rebound
def test_between(rebound, cart):
    assert cart == []
    shop.survive(rebound)
def test_after(cart):
    assert cart == ["book"]
"""
    run(source + SURVIVES).assert_outcomes(passed=5)
    real_server.accept()[0].close()


def test_a_test_has_the_same_run_alone_and_in_its_suite(run):
    source = "def test_first(): os.environ['DIRTY'] = '1'" + SURVIVES
    source += "    assert 'DIRTY' not in os.environ"
    suite = run(source)
    alone = run(source, "test_shop.py::test_survives")
    suite.assert_outcomes(passed=2)
    assert traces(suite) == traces(alone) != []


def test_a_failure_shows_its_diagnosis_and_commands_that_work(run, pytester):
    source = """
def test_other(): pass
@pytest.mark.rebound(seed=3, max_outage=0.5)
class TestShop:
    @pytest.mark.rebound("dns", seed=7)
    @pytest.mark.parametrize("name", ["a b::c"])
    def test_slow(self, rebound, name):
        shop.survive(rebound)
"""
    result = run(source)
    result.assert_outcomes(failed=1, passed=1)
    result.stdout.fnmatch_lines(["pytest in dns mode, on *"])
    result.stdout.fnmatch_lines(["*the limit is 500ms*", "rebound replay *--seed 7*"])
    assert "Repeat: pytest" in (pytester.path / "j.xml").read_text()

    repeat = re.search("^Repeat: pytest (.*)", result.stdout.str(), re.MULTILINE)[1]
    again = run(source, *shlex.split(repeat))
    again.assert_outcomes(failed=1)
    assert traces(again) == traces(result)

    replay = re.search("^rebound replay .*", result.stdout.str(), re.MULTILINE)[0]
    pytester.run("sh", "-c", replay).stdout.fnmatch_lines(["*FAILOVER crash*"])

    last = run(source, "--lf", "--rebound-args=--max-outage 1m")
    last.assert_outcomes(passed=1)
    assert last.ret == 0


def test_the_environment_is_inherited_and_not_stored(run, pytester, monkeypatch):
    monkeypatch.setenv("SHOP_URL", "Zq7madeup")
    result = run(SURVIVES + "    raise ValueError(len(os.environ['SHOP_URL']))")
    result.stdout.fnmatch_lines(["E*ValueError: 9", "*- Rebound -*"])
    for path in pytester.path.rglob("*"):
        assert not path.is_file() or b"Zq7madeup" not in path.read_bytes()


@pytest.mark.parametrize(
    ("body", "message"),
    [
        ("rebound.failover('crash'); rebound.wait_recovered()", "sent no data request"),
        ("shop.call('GET a')", "started no failover"),
        ("shop.survive(rebound); os._exit(0)", "did not finish"),
        ("shop.survive(rebound); shop.call('SCARD a')", "apt install valkey-server"),
        ("rebound.failover('crsh')", 'ReboundError: the failover "crsh"'),
    ],
)
def test_a_test_that_proves_nothing_does_not_pass(run, body, message):
    result = run(f"@pytest.mark.rebound\ndef test_it(rebound): {body}\ndef test_next(): pass")
    assert result.ret == 1
    assert result.parseoutcomes()["passed"] == 1
    assert message in result.stdout.str()


def test_a_mistake_in_a_marker_is_an_error_of_its_test(run):
    mistakes = {
        "'sentinal'": "*('sentinal'): expected dns, *",
        "sed=1": "*unknown argument 'sed': expected mode, seed*",
        "'dns', 7": "*expected one mode*",
        "timeout='1s'": "*timeout='1s': expected seconds*",
        "max_outage='soon'": "*'soon' for '--max-outage*",
        "platform='nowhere'": "*'nowhere' for '--platform*",
        "'sentinel', platform='azure'": "*--mode sentinel: Azure*expected dns or cluster*",
    }
    tests = [
        f"@pytest.mark.rebound({text})\ndef test_{n}(): pass" for n, text in enumerate(mistakes)
    ]
    result = run("\n".join(tests))
    result.assert_outcomes(errors=len(mistakes))
    result.stdout.fnmatch_lines(list(mistakes.values()))


def test_a_marker_states_which_keys_may_be_written_twice(run):
    source = """
import socket
def count_twice(rebound):
    rebound.failover("lost-reply", during="INCR visits")
    for _ in range(2):
        with socket.create_connection((rebound.host, rebound.port)) as link:
            link.sendall(b"INCR visits\\r\\n")
            try: link.recv(100)
            except OSError: pass
@pytest.mark.rebound(accept="duplicate-write:visits")
def test_one(rebound): count_twice(rebound)
@pytest.mark.rebound(accept=["lost-write:cache:*", "duplicate-write:vis*"])
def test_list(rebound): count_twice(rebound)
@pytest.mark.rebound(accept="duplicate-write:other")
def test_other_key(rebound): count_twice(rebound)
"""
    result = run(source)
    result.assert_outcomes(passed=2, failed=1)
    result.stdout.fnmatch_lines(["*--accept duplicate-write:visits*"])


def test_a_platform_decides_the_length_of_the_outage(run):
    source = """
def seconds_to_survive(rebound):
    start = time.time()
    shop.survive(rebound)
    return time.time() - start
@pytest.mark.rebound(platform="azure")
def test_managed(rebound): assert 15 <= seconds_to_survive(rebound) < 20
@pytest.mark.rebound
def test_built_in(rebound): assert seconds_to_survive(rebound) < 5
"""
    result = run(source)
    result.assert_outcomes(passed=2)
    result.stdout.fnmatch_lines(["*Azure*No service was measured*"])


def test_xfail_expects_an_exceeded_limit_but_no_missed_failover(run):
    source = """
pytestmark = [pytest.mark.rebound(max_outage="1s"), pytest.mark.xfail(strict=True)]
def test_limit(rebound): shop.survive(rebound)
def test_both(rebound): shop.survive(rebound); assert False
def test_idle(rebound): pass
@pytest.mark.rebound(max_outage="1m")
def test_fixed(rebound): shop.survive(rebound)
"""
    result = run(source)
    result.assert_outcomes(xfailed=2, failed=2)
    result.stdout.fnmatch_lines(["*started no failover*", "*XPASS(strict)*"])


def test_a_hang_fails_its_test_with_its_stack(run):
    source = """
import asyncio
pytestmark = pytest.mark.rebound(timeout=20)
def test_blocks(): shop.call("BLPOP jobs 0")
async def listen(): await asyncio.Event().wait()
def test_awaits(): asyncio.run(listen())
"""
    result = run(source + SURVIVES)
    result.assert_outcomes(failed=2, passed=1)
    result.stdout.fnmatch_lines([">*link.recv*", "E*still running after 20s*", "E*in listen"])


def test_only_the_awaitable_wait_lets_a_task_meet_the_outage(run):
    source = """
import asyncio
pytestmark = [pytest.mark.rebound, pytest.mark.asyncio]
async def heartbeat():
    while shop.call("SET alive 1"):
        await asyncio.sleep(0.2)
async def test_awaits(rebound):
    worker = asyncio.create_task(heartbeat())
    await asyncio.sleep(1.1)
    rebound.failover("crash")
    await rebound.wait_recovered_async()
    assert isinstance(worker.exception(), ConnectionRefusedError)
    assert shop.call("SET order 1") == "+OK"
async def test_blocks(rebound):
    shop.survive(rebound)
"""
    result = run(source, plugins=["asyncio"])
    result.assert_outcomes(passed=1, failed=1)
    result.stdout.fnmatch_lines(["*_ test_blocks _*", "E*blocks the event loop*"])


@pytest.mark.parametrize("options", [[], ["-n2", "--cov-branch"], ["-n2", "--rebound=dns"]])
def test_coverage_warnings_timeouts_and_blocked_sockets(run, pytester, options):
    pytester.makepyfile(cart="def a():\n  return 1\ndef b():\n  return 2\ndef c():\n  return 3")
    source = """
import cart, warnings
def test_unit(): cart.a()
@pytest.mark.rebound
def test_silent(rebound):
    cart.b()
    warnings.warn("an old call", DeprecationWarning)
    shop.survive(rebound, "silent-host")
"""
    common = ["--cov=cart", "--cov-report=json", "--cov-fail-under=80", "--disable-socket"]
    plugins = ["pytest_cov", "xdist", "timeout", "pytest_socket"]
    result = run(source, *common, "--timeout=5", *options, plugins=plugins)

    result.assert_outcomes(passed=2, warnings=1)
    assert result.ret == 0
    result.stdout.fnmatch_lines([f"  {pytester.path}/test_shop.py:8: DeprecationWarning: an old*"])
    result.stdout.fnmatch_lines(["*test_silent: silent-host: *"])
    files = json.loads((pytester.path / "coverage.json").read_text())["files"]
    assert {name: file["missing_lines"] for name, file in files.items()} == {"cart.py": [6]}


def test_pytest_timeout_counts_virtual_time(run, pytester):
    result = run(SURVIVES + "    time.sleep(200)", "--timeout=100", "--tb=line", plugins=["timeout"])
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines([f"{pytester.path}/test_shop.py:6: *Timeout*"])


def test_the_wrapper_and_the_options_of_the_project_reach_the_simulation(run, pytester):
    pytester.makefile(".sh", services='echo up > state; exec "$@"')
    pytester.makeconftest("def pytest_addoption(parser): parser.addoption('--label')")
    source = """
@pytest.mark.rebound
def test_service(rebound, pytestconfig):
    assert os.path.exists("state")
    assert pytestconfig.getoption("label") == "test_shop.py"
    shop.survive(rebound)
"""
    options = ["--label", "test_shop.py", "test_shop.py"]
    run(source, *options, settings="rebound_wrapper = sh services.sh").assert_outcomes(passed=1)
    assert not (pytester.path / "state").exists()

    broken = run(source, settings="rebound_wrapper = sh -c 'echo no database'")
    broken.assert_outcomes(errors=1)
    broken.stdout.fnmatch_lines(["| no database"])


def test_an_unsupported_platform_skips_except_in_ci(run, pytester, monkeypatch):
    pytester.makeconftest("import platform\nplatform.machine = lambda: 'riscv64'")
    source = SURVIVES + "@pytest.mark.skip\n@pytest.mark.rebound\ndef test_skipped(): pass"
    result = run(source)
    result.assert_outcomes(skipped=2)
    result.stdout.fnmatch_lines(["SKIPPED*Linux on x86-64 or Arm, and this is Linux on riscv64"])

    monkeypatch.setenv("CI", "true")
    run(source).assert_outcomes(errors=1, skipped=1)


@pytest.mark.parametrize("options", [["-Werror"], ["-n2"], ["--rebound=dns"]])
def test_a_wait_for_the_fault_fails_unless_it_is_unavoidable(run, options):
    source = """
def wait(rebound):
    rebound.failover("frozen-primary")
    shop.call("GET order")
@pytest.mark.rebound("standalone")
def test_must_wait(rebound): wait(rebound)
@pytest.mark.rebound
def test_waits(rebound): wait(rebound)
@pytest.mark.rebound
def test_correct(rebound): shop.survive(rebound, "frozen-primary")
"""
    result = run(source, *options, plugins=["xdist"])

    result.assert_outcomes(passed=2, failed=1, warnings=1)
    result.stdout.fnmatch_lines(
        [
            "*_ test_waits _*",
            "*stuck-client*",
            "*= warnings summary =*",
            "test_shop.py::test_must_wait",
            "*test_shop.py:6: ReboundWarning: frozen-primary caused harm*",
        ]
    )
