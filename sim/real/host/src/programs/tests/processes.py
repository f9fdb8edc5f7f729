"""Prints what a process learns about others. A JVM needs all of it to attach an agent."""

import contextlib
import ctypes
import errno
import os
import signal
import socket
import struct
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

# The real process may inherit the state of any other signal.
SIGNALS = [signal.SIGUSR1, signal.SIGUSR2, signal.SIGWINCH, signal.SIGRTMAX, signal.SIGKILL]

libc = ctypes.CDLL(None)
names = {0: "none", os.getpid(): "parent"}


def show_peer(label: str, end: socket.socket) -> None:
    pid, *ids = struct.unpack("iii", end.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 32))
    print(label, names[pid], ids)


def run_as_other_user(name: str, action: Callable[[], object]) -> None:
    pid = os.fork()
    if pid == 0:
        # Only root can change its IDs.
        with contextlib.suppress(PermissionError):
            os.setegid(8765)
            os.seteuid(4321)
        action()
        os._exit(0)

    names[pid] = name
    assert os.waitpid(pid, 0)[1] == 0


def show_credentials_of_connections() -> None:
    for kind in (socket.SOCK_STREAM, socket.SOCK_SEQPACKET):
        listener = socket.socket(socket.AF_UNIX, kind)
        listener.bind("")
        show_peer("bound", listener)
        run_as_other_user("server", listener.listen)
        show_peer("listener", listener)

        client = socket.socket(socket.AF_UNIX, kind)
        client.connect(listener.getsockname())
        show_peer("client", client)
        show_peer("accepted", listener.accept()[0])

    listener.listen()
    late = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    run_as_other_user("client", lambda: late.connect(listener.getsockname()))
    show_peer("client after a second listen", late)
    late.close()
    show_peer("accepted from a closed client", listener.accept()[0])


def show_credentials_of_other_sockets() -> None:
    for kind in (socket.SOCK_STREAM, socket.SOCK_SEQPACKET, socket.SOCK_DGRAM):
        for end in socket.socketpair(type=kind):
            show_peer("pair", end)

    receiver, sender = (socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) for _ in range(2))
    receiver.bind("")
    sender.connect(receiver.getsockname())
    show_peer("datagram", sender)

    listener = socket.create_server(("127.0.0.1", 0))
    show_peer("TCP listener", listener)
    show_peer("TCP client", socket.create_connection(listener.getsockname()))

    print("truncated", len(end.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 5)))
    try:
        end.setsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, bytes(12))
    except OSError as error:
        print("read-only", error.errno == errno.ENOPROTOOPT)


def signal_sets(directory: str) -> dict[str, list[int]]:
    sets = {}
    for line in Path(directory, "status").read_text().splitlines():
        name, _, digits = line.partition(":\t")
        if name in ("SigPnd", "ShdPnd", "SigBlk", "SigIgn", "SigCgt"):
            assert len(digits) == 16
            sets[name] = [int(number) for number in SIGNALS if int(digits, 16) >> number - 1 & 1]
    return sets


@contextlib.contextmanager
def waiting_thread(wait: Callable[[], object]) -> Iterator[str]:
    """Yields the directory of a thread once its call has unblocked SIGUSR1."""
    thread = threading.Thread(target=wait)
    thread.start()
    directory = f"/proc/self/task/{thread.native_id}"
    while signal.SIGUSR1 in signal_sets(directory)["SigBlk"]:
        time.sleep(0.01)

    yield directory
    signal.pthread_kill(thread.ident or 0, signal.SIGUSR1)
    thread.join()


def show_signal_sets() -> None:
    signal.signal(signal.SIGUSR1, lambda *_: None)
    signal.signal(signal.SIGRTMAX, lambda *_: None)
    signal.signal(signal.SIGUSR2, signal.SIG_IGN)
    with contextlib.suppress(OSError):
        signal.signal(signal.SIGKILL, signal.SIG_IGN)
    print("actions", signal_sets("/proc/self"))

    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as child:
        print("after execve", signal_sets(f"/proc/{child.pid}"))

    signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS)
    os.kill(os.getpid(), signal.SIGWINCH)
    signal.raise_signal(signal.SIGRTMAX)
    print("pending", signal_sets(f"/proc/{os.getpid()}"))

    with waiting_thread(lambda: signal.sigwait([signal.SIGUSR1])) as directory:
        print("in sigwait", signal_sets(directory))

    mask = struct.pack("Q120x", 1 << signal.SIGWINCH - 1 | 1 << signal.SIGKILL - 1)
    with waiting_thread(lambda: libc.sigsuspend(mask)) as directory:
        print("in sigsuspend", signal_sets(directory))


def show_root() -> None:
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as child:
        root = Path(f"/proc/{child.pid}/root")
        print(root.is_symlink(), root.readlink(), Path("/proc/self/root/tmp").resolve())

        here = Path(f"{root}/{Path.cwd()}")
        (here / "new").write_text("through the link")
        print(Path("new").read_text())

        listener, client = (socket.socket(socket.AF_UNIX) for _ in range(2))
        listener.bind("socket")
        listener.listen()
        print(client.connect_ex(str(here / "socket")))
    print("after the exit", root.exists())


show_credentials_of_connections()
show_credentials_of_other_sockets()
show_signal_sets()
show_root()
