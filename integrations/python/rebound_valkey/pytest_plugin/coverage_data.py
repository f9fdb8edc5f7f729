"""The transfer of pytest-cov's data out of the simulation, whose files are discarded."""

from __future__ import annotations

import uuid
from collections.abc import Iterator
from typing import Any, TypedDict

import pytest

from .messages import real_path


class Measurement(TypedDict):
    """The coverage of one context."""

    context: str
    has_arcs: bool
    # The executed lines or arcs of each file.
    files: dict[str, list[Any]]
    # The plugin of coverage.py that has measured each file, as for a template.
    tracers: dict[str, str]


def _coverage_of(config: pytest.Config) -> Any:
    controller = getattr(config.pluginmanager.get_plugin("_cov"), "cov_controller", None)
    return getattr(controller, "cov", None)


def export(config: pytest.Config) -> Iterator[Measurement]:
    coverage = _coverage_of(config)
    if coverage is None:
        return

    data = coverage.get_data()
    read = data.arcs if data.has_arcs() else data.lines
    paths = sorted(data.measured_files())
    for context in sorted(data.measured_contexts()):
        data.set_query_context(context)
        yield Measurement(
            context=context,
            has_arcs=data.has_arcs(),
            files={path: read(path) for path in paths},
            tracers={path: data.file_tracer(path) for path in paths},
        )


def merge(config: pytest.Config, measurements: list[Measurement]) -> None:
    """Writes a data file that pytest-cov combines with its own, like that of a subprocess."""
    coverage = _coverage_of(config)
    if coverage is None or not measurements:
        return

    from coverage import CoverageData

    base = config.invocation_params.dir / coverage.get_option("run:data_file")
    data = CoverageData(str(base), suffix=f"rebound.{uuid.uuid4().hex}")
    for measurement in measurements:
        data.set_context(measurement["context"])
        files = _with_real_paths(measurement["files"], config)
        if measurement["has_arcs"]:
            data.add_arcs({path: [tuple(arc) for arc in arcs] for path, arcs in files.items()})
        else:
            data.add_lines(files)
        data.touch_files(files)
        data.add_file_tracers(_with_real_paths(measurement["tracers"], config))
    data.write()

    # The measured code may have run only in simulations.
    muted = {"module-not-imported", "no-data-collected"}
    muted.update(coverage.get_option("run:disable_warnings"))
    coverage.set_option("run:disable_warnings", sorted(muted))


def _with_real_paths(files: dict[str, Any], config: pytest.Config) -> dict[str, Any]:
    """Omits the files that existed only in the simulation, because a report needs their source."""
    real = {real_path(path, config): value for path, value in files.items()}
    folder = config.invocation_params.dir
    return {path: value for path, value in real.items() if (folder / path).exists()}
