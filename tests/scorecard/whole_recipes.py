#!/usr/bin/env python3
"""Uses each recipe as a whole file on older libraries. It must work, or name the version it needs.

    tests/scorecard/whole_recipes.py [REGEX]

The `install` scripts must have run. It fails if a recipe with a `since` mark has no case.
"""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

from matrix import RECIPES, SCORECARD, TARGET

WORKS = "the recipe works"
PROBES = SCORECARD / "whole"


class Case(NamedTuple):
    recipe: str
    # The library and its version, as its package manager writes them.
    package: str
    expected: str
    mode: str = ""


CASES = [
    Case("celery_config.py", "redis==6.4.0", WORKS),
    Case("celery_config.py", "redis==7.4.1", WORKS),
    Case("celery_config.py", "redis==8.2.1", WORKS),
    Case("redis_py.py", "redis==4.6.0", "needs redis-py 5.0"),
    Case("redis_py.py", "redis==5.0.0", WORKS),
    Case("redis_py.py", "redis==5.0.0", "needs redis-py 6.0", "cluster"),
    Case("redis_py.py", "redis==6.4.0", WORKS, "cluster"),
    Case("django_cache.py", "redis==4.0.2", "needs redis-py 4.2"),
    Case("django_cache.py", "redis==4.2.0", WORKS),
    Case("django_redis_cache.py", "redis==4.0.2", "needs redis-py 4.2"),
    Case("django_redis_cache.py", "redis==4.2.0", WORKS),
    Case("ioredis.mjs", "ioredis@5.4.1", "needs ioredis 6.2"),
    Case("ioredis.mjs", "ioredis@6.2.0", WORKS),
    Case("bullmq.mjs", "ioredis@5.4.1", "needs ioredis 6.2"),
    Case("bullmq.mjs", "ioredis@6.2.0", WORKS),
    Case("iovalkey.mjs", "iovalkey@0.1.0", "needs iovalkey 0.2.1"),
    Case("iovalkey.mjs", "iovalkey@0.2.1", WORKS),
    Case("node-redis.mjs", "redis@4.7.0", "needs node-redis 6.0"),
    Case("node-redis.mjs", "redis@6.0.0", WORKS),
    Case("go_redis.go", "github.com/redis/go-redis/v9@v9.17.3", "needsGoRedis_9_18_OrLater"),
    Case("go_redis.go", "github.com/redis/go-redis/v9@v9.18.0", WORKS),
    Case("valkey_go.go", "github.com/valkey-io/valkey-go@v1.0.66", "needsValkeyGo_1_0_67_OrLater"),
    Case("valkey_go.go", "github.com/valkey-io/valkey-go@v1.0.67", WORKS),
    Case("JedisRecipe.java", "jedis.version=5.0.2", "needs Jedis 5.1"),
    Case("RedissonRecipe.java", "redisson.version=3.47.0", "needs Redisson 3.48"),
    Case("LettuceRecipe.java", "lettuce.version=6.2.6.RELEASE", "Needs Lettuce 6.2.7"),
    Case("LettuceRecipe.java", "lettuce.version=6.6.0.RELEASE", "needs Lettuce 6.7.1"),
    Case("LettuceRecipe.java", "lettuce.version=6.7.1.RELEASE", f"{WORKS}: REJECT_COMMANDS"),
    Case("SpringBootRecipe.java", "boot.version=3.1.12", "Needs Boot 3.2"),
    Case("SpringBootRecipe.java", "boot.version=3.3.13", f"{WORKS}: DEFAULT"),
    Case("SpringBootRecipe.java", "boot.version=4.2.1", f"{WORKS}: REJECT_COMMANDS"),
]


def install(folder: Path, *command: str | Path) -> None:
    """Runs a package manager, unless it has already succeeded in this folder."""
    if not (folder / ".installed").exists():
        subprocess.run(command, cwd=folder, check=True, stdout=subprocess.DEVNULL)
        (folder / ".installed").touch()


def run(folder: Path, *command: str | Path) -> str:
    """Returns all output of a command, which may fail."""
    environment = os.environ | {"PYTHONPATH": str(folder), "CGO_ENABLED": "0"}
    ended = subprocess.run(
        command, cwd=folder, env=environment, capture_output=True, text=True, check=False
    )
    return ended.stdout + ended.stderr


def try_python(case: Case, folder: Path) -> str:
    tools = TARGET / "python/bin"
    options = ["--quiet", "--disable-pip-version-check", "--no-warn-conflicts", "--target=."]
    install(folder, tools / "pip", "install", *options, case.package)
    return run(folder, tools / "python", PROBES / "probe.py", case.recipe, case.mode)


def try_node(case: Case, folder: Path) -> str:
    install(folder, "npm", "install", "--prefix=.", "--ignore-scripts", "--silent", case.package)
    program = f'import("./{case.recipe}").then(() => console.log("{WORKS}"))'
    return run(folder, "node", "--eval", program)


def try_go(case: Case, folder: Path) -> str:
    if not (folder / "go.mod").exists():
        (folder / "go.mod").write_text("module probe\n\ngo 1.23\n")
    (folder / "main.go").write_text(f'package main\nfunc main() {{ println("{WORKS}") }}\n')
    install(folder, "go", "get", case.package)
    return run(folder, "go", "run", ".")


def try_java(case: Case, folder: Path) -> str:
    is_spring = case.recipe.startswith("Spring")
    pom = SCORECARD / ("java/spring/pom.xml" if is_spring else "java/pom.xml")
    goal = "org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies"
    options = [f"--file={pom}", f"-D{case.package}", f"-DoutputDirectory={folder}/jars"]
    install(folder, "mvn", "--quiet", "--batch-mode", *options, goal)

    probe = PROBES / ("SpringProbe.java" if is_spring else "LettuceProbe.java")
    has_probe = is_spring or case.recipe.startswith("Lettuce")
    sources: list[str | Path] = [case.recipe, probe] if has_probe else [case.recipe]
    errors = run(folder, "javac", "-nowarn", "-proc:none", "-cp", "jars/*", "-d", ".", *sources)
    if "error" in errors or not has_probe:
        return errors
    return run(folder, "java", "-cp", f".{os.pathsep}jars/*", probe.stem)


def check(case: Case) -> bool:
    folder = TARGET / "whole" / re.sub(r"[^\w.]+", "-", case.package)
    folder.mkdir(parents=True, exist_ok=True)
    shutil.copy(RECIPES / case.recipe, folder)
    runners = {".py": try_python, ".mjs": try_node, ".go": try_go, ".java": try_java}
    output = runners[Path(case.recipe).suffix](case, folder)

    # A refusal must come in place of the work, and not beside it.
    passes = case.expected in output and (WORKS in output) == (WORKS in case.expected)
    print(f"{'ok' if passes else 'FAILED':8}{case.recipe} on {case.package}: {case.expected}")
    if not passes:
        print(output[-1500:])
    return passes


def main() -> int:
    os.environ["PATH"] += f"{os.pathsep}{TARGET}/go/bin"
    files = [file for file in RECIPES.iterdir() if file.is_file()]
    marked = {file.name for file in files if re.search(r"since [\d.]+[])]", file.read_text())}
    untested = marked - {case.recipe for case in CASES}
    for recipe in sorted(untested):
        print(f"FAILED  {recipe} has a `since` mark, but no case")

    selection = sys.argv[1] if len(sys.argv) > 1 else ""
    results = [check(case) for case in CASES if re.search(selection, case.recipe)]
    return 0 if results and all(results) and not untested else 1


if __name__ == "__main__":
    sys.exit(main())
