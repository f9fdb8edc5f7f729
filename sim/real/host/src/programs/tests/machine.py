"""Prints the results of calls that stay on one machine. The directory has `original` and `folder`."""

import contextlib
import ctypes
import errno
import fcntl
import multiprocessing
import os
import signal
import socket
import struct
import subprocess
import time
from pathlib import Path

libc = ctypes.CDLL(None, use_errno=True)


def shared_port():
    first = socket.create_server(("127.0.0.1", 0), reuse_port=True)
    second = socket.create_server(first.getsockname(), reuse_port=True)
    return second.getsockname() == first.getsockname()


def udp():
    receiver, sender = (socket.socket(type=socket.SOCK_DGRAM) for _ in range(2))
    receiver.bind(("127.0.0.1", 0))
    sender.connect(receiver.getsockname())
    sender.send(b"datagram")
    data, source = receiver.recvfrom(4)
    return data, source == sender.getsockname()


def boundaries():
    for kind in (socket.SOCK_DGRAM, socket.SOCK_SEQPACKET, socket.SOCK_STREAM):
        one, other = socket.socketpair(type=kind)
        one.send(b"one")
        one.send(b"two")
        yield other.recv(2), other.recv(9)


def passed_descriptors():
    one, other = socket.socketpair()
    reader, writer = os.pipe()
    file = os.open("original", os.O_RDONLY)
    os.read(file, 1)
    socket.send_fds(one, [b"a"], [writer, file])
    one.send(b"b")
    os.close(writer)
    data, (writer, file), _, _ = socket.recv_fds(other, 9, 2)
    os.sendfile(writer, file, None, 9)
    os.close(writer)
    return data, os.read(reader, 9), os.read(reader, 9)


def atomic_pipe_writes():
    _, writer = os.pipe2(os.O_NONBLOCK)
    counts = set()
    with contextlib.suppress(BlockingIOError):
        while True:
            counts.add(os.write(writer, bytes(3000)))
    return counts


def named_pipe():
    os.mkfifo("fifo")
    with subprocess.Popen("echo through > fifo", shell=True):
        return Path("fifo").read_text()


def second_lock():
    for _ in range(2):
        fcntl.flock(os.open("original", os.O_RDONLY), fcntl.LOCK_EX | fcntl.LOCK_NB)


def open_reader():
    reader = os.open("original", os.O_RDONLY)
    os.read(reader, 99)
    os.write(os.open("original", os.O_WRONLY | os.O_APPEND), b" more")
    os.fchmod(reader, 0o600)
    status = os.stat("original")
    return os.read(reader, 99), status.st_mode, abs(status.st_mtime - time.time()) < 600


def rotation():
    before = os.stat("original").st_ino
    os.rename("original", "rotated")
    Path("original").touch()
    os.rename("folder", "moved")
    same = [os.stat(name).st_ino == before for name in ("original", "rotated")]
    return same, os.listdir("moved"), os.path.exists("folder")


def watches():
    instance = libc.inotify_init1(0)
    create_and_close_write = 0x108
    libc.inotify_add_watch(instance, b".", create_and_close_write)
    Path("new").write_text("text")
    return [os.read(instance, 32) for _ in range(2)]


def signal_descriptor():
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
    descriptor = libc.signalfd(-1, struct.pack("Q120x", 1 << signal.SIGUSR1 - 1), 0)
    os.kill(os.getpid(), signal.SIGUSR1)
    yield signal.sigpending(), os.read(descriptor, 128)[:4], signal.sigpending()
    signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGUSR1])


def stopped_child():
    child = subprocess.Popen(["sleep", "999"])
    child.send_signal(signal.SIGSTOP)
    yield os.waitpid(child.pid, os.WUNTRACED)[1]
    yield Path(f"/proc/{child.pid}/stat").read_text().split()[1:3]
    child.terminate()
    child.send_signal(signal.SIGCONT)
    yield child.wait()


def oom_score():
    child = subprocess.Popen(["sleep", "999"])
    path = Path(f"/proc/{child.pid}/oom_score_adj")
    path.write_text("999\n")
    os.listdir("/proc")
    yield path.read_text()
    with path.open("r+") as file:
        file.write("1000")
    yield path.read_text()
    child.kill()
    script = "echo 998 > /proc/self/oom_score_adj; cat /proc/$$/oom_score_adj"
    yield subprocess.check_output(["sh", "-c", script]), child.wait()


def fork_server():
    with multiprocessing.get_context("forkserver").Pool(1) as pool:
        return pool.map(abs, [-1])


def dropped_privileges():
    return subprocess.check_output(["id", "-u"], user=4321)


if __name__ == "__main__":
    probes = [value for value in dict(globals()).values() if type(value) is type(udp)]
    for probe in probes:
        try:
            result = probe()
            print(probe.__name__, list(result) if hasattr(result, "send") else result)
        except OSError as error:
            print(probe.__name__, errno.errorcode[error.errno])
