"""The command lines of Rebound, and of the pytest inside the simulation."""

from __future__ import annotations

import contextlib
import os
import shlex
import sys

import pytest

from . import isolation, marker
from .messages import IsolatedTest

# With the real cache, a repeat would make other system calls, and so be another run.
PRIVATE_CACHE = "--override-ini=cache_dir=$TMPDIR/pytest-cache"

# The options of `rebound test` that take one value, and so cannot be given twice.
SINGLE_OPTIONS = {
    f"--{name.replace('_', '-')}"
    for name in (*marker.OPTIONS, "mode", "keep", "version")
}


def for_test(config: pytest.Config, test: IsolatedTest) -> list[str]:
    """Returns the arguments of `rebound` that simulate one test."""
    words = _start(config, test.deployment, test.options)
    words += [*_user_options(config), *_configuration(config)]
    if config.pluginmanager.has_plugin("cacheprovider"):
        words.append(PRIVATE_CACHE)

    # The file leads pytest to the test's `conftest.py` before it checks the options.
    return [*words, f"--rebound-only={test.target}", test.target.partition("::")[0]]


def for_session(config: pytest.Config) -> list[str]:
    """Returns the arguments of `rebound` that collect all tests, and run the ordinary ones."""
    words = [*_start(config, None, []), "--rebound-shared", "--ignore=rebound-test"]
    needs_history = any(config.getoption(name, None) for name in isolation.HISTORY_OPTIONS)
    if config.pluginmanager.has_plugin("cacheprovider") and not needs_history:
        words.append(PRIVATE_CACHE)
    return [*words, *map(str, config.invocation_params.args)]


def to_repeat(config: pytest.Config, test: IsolatedTest | None) -> str:
    """Returns the command with which the user repeats a test, or else the session."""
    if test is None:
        return shlex.join(["pytest", *map(str, config.invocation_params.args)])
    return shlex.join(["pytest", test.target, *_user_options(config)])


def _start(config: pytest.Config, deployment: str | None, options: list[str]) -> list[str]:
    mode = config.getoption("rebound")
    if deployment is None and mode is not None:
        folder = config.invocation_params.dir
        deployment = marker.select_deployment(config, mode, folder, f"--rebound={mode}")

    try:
        given = shlex.split(config.getoption("rebound_args"))
    except ValueError as error:
        raise pytest.UsageError(f"--rebound-args: {error}") from None

    words = [f"--keep={_prepare_scenario_folder(config)}"]
    own = [deployment, *options] if deployment else options
    for layer in (config.getini("rebound_args"), own, given):
        words = _override(words, layer)

    fixed = ["test", "--on-request", "--format=json", "--color=never", "--env=*"]
    return [*fixed, *words, "--", *_wrapper(config), sys.executable, "-m", "pytest"]


def _override(earlier: list[str], later: list[str]) -> list[str]:
    replaced = SINGLE_OPTIONS & {word.partition("=")[0] for word in later}

    kept = []
    words = iter(earlier)
    for word in words:
        if word in replaced:
            next(words, None)
        elif word.partition("=")[0] not in replaced:
            kept.append(word)
    return [*kept, *later]


def _prepare_scenario_folder(config: pytest.Config) -> str:
    """Creates folders before the first run, so that a repeat finds the same directory listings."""
    folder = config.invocation_params.dir / "rebound-test"
    with contextlib.suppress(OSError):
        if cache := getattr(config, "cache", None):
            in_cache = cache.mkdir("rebound")
            if config.getoption("rebound") is None:
                folder = in_cache
        folder.mkdir(exist_ok=True)
    return _relative(config, folder)


def _wrapper(config: pytest.Config) -> list[str]:
    words = list(config.getini("rebound_wrapper"))
    if words and os.sep in words[0] and not os.path.isabs(words[0]):
        words[0] = os.path.join(".", _relative(config, config.rootpath / words[0]))
    return words


def _configuration(config: pytest.Config) -> list[str]:
    """Returns the root and the configuration file, which pytest derives from its paths."""
    words = [f"--rootdir={_relative(config, config.rootpath)}"]
    if config.inipath:
        words += ["-c", _relative(config, config.inipath)]
    return words


def _relative(config: pytest.Config, path: os.PathLike[str]) -> str:
    return os.path.relpath(path, config.invocation_params.dir)


def _user_options(config: pytest.Config) -> list[str]:
    """Returns the user's arguments without the paths of tests."""
    paths = set(config.getoption("file_or_dir") or ())
    options: list[str] = []
    previous = ""
    for word in map(str, config.invocation_params.args):
        if word == "--":
            break
        if word not in paths or _is_value(config, previous, word):
            options.append(word)
        previous = word
    return options


def _is_value(config: pytest.Config, previous: str, word: str) -> bool:
    """Tells an option's value from a path of the same name, as in `--cov shop shop`."""
    if not previous.startswith("-"):
        return False
    return word not in config._parser.parse_known_args([previous, word]).file_or_dir
