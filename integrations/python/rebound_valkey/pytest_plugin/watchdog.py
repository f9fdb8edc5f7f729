"""The limit of virtual time that turns a hang into a failure with its stack."""

from __future__ import annotations

import contextlib
import signal
import sys
import threading
import traceback
from collections.abc import Iterator

from .control import PluginControl

# pytest-timeout and job queues use SIGALRM and its timer.
SIGNAL = signal.SIGVTALRM

# The clean-up of a hung test often hangs too.
CLEAN_UP_SECONDS = 30


@contextlib.contextmanager
def fail_after(seconds: float, control: PluginControl) -> Iterator[None]:
    has_ended = threading.Event()
    main_thread = threading.get_ident()

    def watch() -> None:
        delay = seconds
        while not has_ended.wait(delay):
            signal.pthread_kill(main_thread, SIGNAL)
            delay = CLEAN_UP_SECONDS

    def interrupt(*_: object) -> None:
        __tracebackhide__ = True
        message = (
            f"The test was still running after {seconds:g}s of virtual time. Give its client a "
            "timeout, or raise the marker's `timeout`."
        )
        control.fail("\n".join([message, *_thread_stacks(watcher), *_task_stacks()]))

    previous = signal.signal(SIGNAL, interrupt)
    watcher = threading.Thread(target=watch, name="rebound-watchdog", daemon=True)
    watcher.start()
    try:
        yield
    finally:
        has_ended.set()
        watcher.join()
        signal.signal(SIGNAL, previous)


def _thread_stacks(watcher: threading.Thread) -> Iterator[str]:
    """Describes the other threads. The failure's traceback shows the current one."""
    frames = sys._current_frames()
    for thread in threading.enumerate():
        if thread not in (watcher, threading.current_thread()) and thread.ident in frames:
            yield f"Thread {thread.name}:\n" + "".join(traceback.format_stack(frames[thread.ident]))


def _task_stacks() -> Iterator[str]:
    import asyncio

    try:
        tasks = asyncio.all_tasks()
    except RuntimeError:
        return

    for task in sorted(tasks, key=lambda task: task.get_name()):
        # `Task.get_stack` has only the outermost frame of a suspended task.
        lines = []
        awaited: object = task.get_coro()
        while frame := getattr(awaited, "cr_frame", None):
            lines += traceback.format_stack(frame, limit=1)
            awaited = getattr(awaited, "cr_await", None)
        yield f"Task {task.get_name()}:\n" + "".join(lines)
