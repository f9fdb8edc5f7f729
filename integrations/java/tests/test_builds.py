"""Runs Maven and Gradle on copies of sample projects, and reads their own reports.

tests/system/runners/run.sh installs the jar, names it in REBOUND_JAR, and puts the tools in PATH.
"""

import os
import shutil
import subprocess
from pathlib import Path
from xml.etree import ElementTree

import pytest

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
GREETING = 'greeting=a "b" \\ #c'
MIXED = {"ordinary": "passed", "inherits": "passed", "counts[1]": "failure", "counts[2]": "passed"}


@pytest.fixture
def project(tmp_path):
    return shutil.copytree(HERE / "project", tmp_path / "a project")


def run(folder, *command, **variables):
    environment = os.environ | {"CI": "", "REDIS_URL": "redis://db"} | variables
    streams = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    ended = subprocess.run(command, cwd=folder, env=environment, text=True, check=False, **streams)
    assert ended.returncode == 0, ended.stdout
    return ended.stdout


def assert_totals(suite):
    for total, tag in [("tests", "testcase"), ("errors", "error"), ("failures", "failure")]:
        assert int(suite.get(total)) == len(suite.findall(f".//{tag}")), suite.attrib


def cases_in(reports):
    """Returns each test case by its name, without the types of its parameters."""
    cases = {}
    for file in reports.glob("TEST-*.xml"):
        suite = ElementTree.parse(file).getroot()
        # Surefire 3.5.4 writes totals of zero for a class with nested tests, even without Rebound.
        if not any("$" in case.get("classname") for case in suite.iter("testcase")):
            assert_totals(suite)

        for case in suite.iter("testcase"):
            method, _, rest = case.get("name").partition("(")
            name = method + rest.partition(")")[2]
            assert name not in cases
            cases[name] = case
    return cases


def maven(folder, *arguments, **variables):
    options = ["-B", "-Dmaven.test.failure.ignore", f"-D{GREETING}"]
    print(run(folder, "mvn", *options, "test", *arguments, **variables))
    return cases_in(folder / "target/surefire-reports")


def outcome(case):
    for child in case:
        if child.tag in ("failure", "error", "skipped"):
            return child.tag, f"{child.get('message')}\n{child.text}"
    return "passed", ""


def statuses(cases):
    return {name: outcome(case)[0] for name, case in cases.items()}


def assert_outcome(case, expected, *parts):
    status, text = outcome(case)
    assert status == expected, text
    for part in parts:
        assert part in " ".join(text.split())


def place(file, code):
    source = (HERE / "project/src/test/java/sample" / file).read_text()
    line = source[: source.index(code)].count("\n") + 1
    return f"({file}:{line})"


def assert_wrong_count(project, case):
    line = place("MixedTest.java", "assertEquals(expected")
    assert_outcome(case, "failure", "expected: <:3> but was: <:2>", line, "crash")
    assert float(case.get("time")) > 0

    lines = outcome(case)[1].splitlines()
    replay = next(line for line in lines if line.startswith("rebound replay "))
    story = run(project, "sh", "-c", f"{replay} --kind log || true")
    assert "but was: <:2>" in " ".join(story.split())


def assert_covered(report):
    lines = ElementTree.parse(report).find(".//method[@name='increment']/counter[@type='LINE']")
    assert lines.get("covered") == "1"


def test_maven_reports_each_test_with_its_line_and_coverage(project):
    cases = maven(project, "jacoco:report", "-Dtest=MixedTest")

    assert statuses(cases) == MIXED
    assert_wrong_count(project, cases["counts[1]"])
    assert_covered(project / "target/site/jacoco/jacoco.xml")


def test_gradle_does_the_same(project):
    tasks = ["test", "--tests", "MixedTest", "jacocoTestReport"]
    run(project, "gradle", "--no-daemon", f"-P{GREETING}", *tasks)
    cases = cases_in(project / "build/test-results/test")

    assert_wrong_count(project, cases.pop("[1] crash, :3"))
    assert statuses(cases) == dict.fromkeys(["ordinary", "inherits", "[2] planned, :2"], "passed")
    assert_covered(project / "build/reports/jacoco/test/jacocoTestReport.xml")


def test_a_test_passes_only_if_jupiter_and_rebound_agree(project):
    cases = maven(project, "-Dtest=VerdictTest", "-Djacoco.skip")

    failover = place("VerdictTest.java", "failoverAfter")
    hang = place("VerdictTest.java", "BLPOP")
    assert_outcome(cases.pop("exceedsLimit"), "failure", "max-outage", "Azure", failover)
    assert_outcome(cases.pop("sendsNothing"), "failure", "no data request")
    assert_outcome(cases.pop("asksForNothing"), "failure", "no failover")
    assert_outcome(cases.pop("neverReturns[1]"), "failure", "after 20 s", hang)
    assert_outcome(cases.pop("neverReturns[2]"), "error", "before the test did")
    assert_outcome(cases.pop("neverReturns[3]"), "error", "before the test did")
    assert_outcome(cases.pop("hasBadLimit"), "error", "soon", "--max-outage")
    assert_outcome(cases.pop("hasBadStatement"), "error", "--accept", "expected a key")
    assert_outcome(cases.pop("failsAfterwards"), "error", "in the clean-up")
    assert_outcome(cases.pop("assumes"), "skipped", "not today")
    assert_outcome(cases.pop("isDisabled"), "skipped", "not ready")
    assert not cases


def test_a_wait_for_the_fault_fails_unless_it_is_unavoidable(project, capsys):
    cases = maven(project, "-Dtest=HarmTest", "-Djacoco.skip")

    assert statuses(cases) == {"warns": "passed", "fails": "failure"}
    assert_outcome(cases["fails"], "failure", "stuck-client")

    before_results = capsys.readouterr().out.split("[INFO] Results:")[0].splitlines()
    [warning] = [line for line in before_results if line.startswith("[WARNING] Rebound")]
    assert "sample.HarmTest.warns, frozen-primary caused harm" in warning


@pytest.mark.parametrize(
    ("option", "ci", "status", "reason"),
    [
        ("-DargLine=-Dos.arch=riscv64", "", "skipped", "Linux on riscv64"),
        ("-DargLine=-Dos.arch=riscv64", "true", "error", "CI is set"),
        ("-Drebound.executable=./absent", "", "error", "put rebound in PATH"),
        ("-Dsurefire.includeJUnit5Engines=junit-jupiter", "", "error", "includeEngines"),
    ],
)
def test_a_test_that_cannot_be_simulated_says_why(project, option, ci, status, reason):
    cases = maven(project, "-Dtest=MixedTest#ordinary+inherits", "-Djacoco.skip", option, CI=ci)

    assert_outcome(cases.pop("inherits"), status, reason)
    assert statuses(cases) == {"ordinary": "passed"}


def test_a_disabled_test_needs_no_simulator(project):
    cases = maven(project, "-Dtest=OptInTest", "-Djacoco.skip", "-Drebound.executable=./absent")

    assert statuses(cases) == {
        "byVariable": "skipped",
        "byMethod": "skipped",
        "enabled": "error",
        "ordinary": "passed",
    }
    assert_outcome(cases["enabled"], "error", "OptInTest.enabled")


@pytest.mark.parametrize("version", ["3.5.6", "4.2.1"])
def test_spring_boot_fails_with_its_defaults_and_passes_with_the_recipe(tmp_path, version):
    shop = shutil.copytree(ROOT / "docs/examples/test-runners/spring", tmp_path / "shop")
    before, after = (shop / "pom.xml").read_text().split("4.2.1")
    (shop / "pom.xml").write_text(before + version + after)
    defaults = maven(shop)

    source = (ROOT / "sim/jobs/recipes/recipes/SpringBootRecipe.java").read_text()
    (shop / "src/main/java/shop/SpringBootRecipe.java").write_text(f"package shop;\n{source}")

    assert statuses(maven(shop)) == {"anOrderNeedsAnItem": "passed", "noOrderIsLost": "passed"}
    assert_outcome(defaults["anOrderNeedsAnItem"], "passed")
    assert_outcome(defaults["noOrderIsLost"], "error", "silent-host", "SpringBootRecipe")


def test_a_jvm_has_a_fitting_heap_its_archive_and_a_file_store(tmp_path):
    program = ["-cp", "machine.jar", "Machine"]
    run(tmp_path, "javac", "-d", ".", HERE / "Machine.java")
    run(tmp_path, "jar", "cf", "machine.jar", "Machine.class")
    run(tmp_path, "java", "-XX:ArchiveClassesAtExit=own.jsa", *program)

    java = ["java", "-XX:SharedArchiveFile=own.jsa", "-Xlog:class+load", *program]
    output = run(tmp_path, "rebound", "test", "--on-request", "--transparent", "--", *java)

    assert "Machine source: shared objects file (top)" in output
    assert "ext4" in output.splitlines()
