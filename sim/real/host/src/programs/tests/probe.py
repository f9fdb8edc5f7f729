"""Prints the results of system calls that must be the same on Linux and on the simulated kernel."""

import asyncio
import errno
import fcntl
import multiprocessing
import os
import select
import shutil
import signal
import socket
import subprocess
import tempfile
import threading
import time
from pathlib import Path


def show(call, *arguments):
    try:
        print(call.__name__, call(*arguments), flush=True)
    except OSError as error:
        print(call.__name__, errno.errorcode[error.errno], flush=True)


def files():
    with open("original", "a") as file:
        file.write(" and more")
    os.symlink("original", "link")
    show(Path("link").read_text)
    show(os.mkdir, "original")
    show(os.stat, "original/child")
    show(os.rmdir, "folder")
    show(os.rename, "folder/inner", "moved")
    show(os.listdir, "folder")
    show(os.rmdir, "folder")
    show(os.mkdir, "folder")
    show(os.stat, "folder/inner")
    show(shutil.copy, "moved", "folder/../copy")
    show(os.unlink, "original")
    show(os.stat, "link")
    show(sorted, os.listdir())
    with tempfile.NamedTemporaryFile() as first, open(first.name) as second:
        show(fcntl.flock, first, fcntl.LOCK_EX)
        show(fcntl.flock, second, fcntl.LOCK_EX | fcntl.LOCK_NB)
        threading.Timer(0.01, fcntl.flock, [first, fcntl.LOCK_UN]).start()
        show(fcntl.flock, second, fcntl.LOCK_EX)


def polling():
    for mode in (0, select.EPOLLET, select.EPOLLONESHOT):
        counter, epoll = os.eventfd(0), select.epoll()
        epoll.register(counter, select.EPOLLIN | mode)
        for _ in range(2):
            os.eventfd_write(counter, 2)
            print(len(select.select([epoll], [], [], 0)[0]), len(epoll.poll(0)), len(epoll.poll(0)))
        show(os.eventfd_read, counter)


def sockets():
    near, far = socket.socketpair()
    threading.Thread(target=far.sendall, args=[bytes(5_000_000)]).start()
    show(len, near.recv(5_000_000, socket.MSG_WAITALL))
    show(near.recv, 1, socket.MSG_DONTWAIT)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        near, (far, _) = socket.create_connection(listener.getsockname()), listener.accept()
    show(near.sendmsg, [b"a", b"bc"])
    show(far.recv, 2, socket.MSG_PEEK)
    show(far.recvmsg, 1)
    far.close()
    show(near.recv, 1)
    show(near.send, b"a")


def signals():
    reader, writer = os.pipe()
    signal.signal(signal.SIGALRM, lambda *_: os.write(writer, b"alarm"))
    signal.setitimer(signal.ITIMER_REAL, 0.01)
    show(os.read, reader, 9)
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
    os.kill(os.getpid(), signal.SIGUSR1)
    show(signal.sigpending)
    print(signal.sigwaitinfo([signal.SIGUSR1]).si_pid == os.getpid())
    show(signal.sigtimedwait, [signal.SIGUSR1], 0.01)


def processes():
    for script in (
        "yes | head -2; echo ${PIPESTATUS[@]}",
        "timeout 0.05 sleep 60; echo $?",
        "cat <(echo substituted) > /dev/stdout",
        "trap 'echo trapped' USR2; kill -USR2 $$; sleep 0.01 & wait $!; echo $?",
        "printf '#!/bin/sh -e\necho $0 $1' > new; chmod +x new; ./new argument",
        "kill -9 $$",
    ):
        result = subprocess.run(["bash", "-c", script], stdout=subprocess.PIPE, check=False)
        print(result.returncode, result.stdout, flush=True)
    with multiprocessing.get_context("fork").Pool(2) as pool:
        show(pool.map, abs, range(-5, 0))
    with multiprocessing.get_context("fork").Manager() as manager:
        show(list, manager.list("through a Unix domain socket".partition(" ")))
    show(os.wait)
    print(Path(f"/proc/{os.getpid()}/stat").read_text().startswith(str(os.getpid())))


async def event_loop():
    child = await asyncio.create_subprocess_exec("echo", "child", stdout=subprocess.PIPE)
    print(await asyncio.gather(child.communicate(), asyncio.to_thread(time.sleep, 0.01)))


for part in (processes, signals, files, polling, sockets):
    part()
asyncio.run(event_loop())
print("done", flush=True)
threading.Thread(target=os.execvp, args=["echo", ["echo", "replaced by a thread"]]).start()
time.sleep(60)
