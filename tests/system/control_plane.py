"""A Kubernetes control plane on the loopback interface: etcd, an API server and the controllers.

It has no nodes, so no container runs. `settle` reports each pod as ready in place of a kubelet.
"""

import json
import secrets
import socket
import subprocess
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from plain_servers import HOST, wait_until

CONTROLLERS = "statefulset,deployment,replicaset,garbagecollector,serviceaccount"
# The date is earlier than any `minReadySeconds` requires.
READY = {"type": "Ready", "status": "True", "lastTransitionTime": "2020-01-01T00:00:00Z"}
RUNNING = {"status": {"phase": "Running", "conditions": [READY]}}
# The controllers react within milliseconds, so this long without a change means that they are done.
QUIET_SECONDS = 2


class RejectionError(Exception):
    """A platform has refused a command or a file."""


def free_port() -> int:
    """Returns a port that is free at this time."""
    with socket.socket() as probe:
        probe.bind((HOST, 0))
        return int(probe.getsockname()[1])


class ControlPlane:
    """The three programs, which `cleanup` ends. Only the file in `folder` configures their clients."""

    def __init__(self, programs: Path, folder: Path, cleanup: ExitStack) -> None:
        """Starts them, and waits until the API server is ready."""
        self.programs = programs
        self.folder = folder
        self.cleanup = cleanup
        self.kubeconfig = folder / "kubeconfig"

        store = self.start_etcd()
        self.start_api_server(store)
        wait_until(self.is_ready)
        self.start(
            "kube-controller-manager",
            f"--kubeconfig={self.kubeconfig}",
            f"--controllers={CONTROLLERS}",
            "--secure-port=0",
            "--leader-elect=false",
        )

    def start(self, program: str, *arguments: str) -> None:
        """Starts a program without the caller's environment, which may name another cluster."""
        log = self.cleanup.enter_context((self.folder / f"{program}.log").open("w"))
        process = subprocess.Popen([self.programs / program, *arguments], env={}, stdout=log, stderr=log)
        self.cleanup.enter_context(process)
        self.cleanup.callback(process.kill)

    def start_etcd(self) -> str:
        """Returns its URL."""
        clients = f"http://{HOST}:{free_port()}"
        peers = f"http://{HOST}:{free_port()}"
        self.start(
            "etcd",
            f"--data-dir={self.folder / 'etcd'}",
            f"--listen-client-urls={clients}",
            f"--advertise-client-urls={clients}",
            f"--listen-peer-urls={peers}",
            f"--initial-advertise-peer-urls={peers}",
            f"--initial-cluster=default={peers}",
            "--unsafe-no-fsync",
        )
        return clients

    def start_api_server(self, store: str) -> None:
        """Starts it with one account, and writes the file for its clients."""
        port = free_port()
        token = secrets.token_hex()
        key = self.folder / "accounts.key"
        subprocess.run([self.programs / "openssl", "genrsa", "-out", key, "2048"], check=True, capture_output=True)
        (self.folder / "tokens.csv").write_text(f"{token},operator,operator,system:masters\n")

        self.start(
            "kube-apiserver",
            f"--etcd-servers={store}",
            f"--bind-address={HOST}",
            f"--advertise-address={HOST}",
            f"--secure-port={port}",
            f"--cert-dir={self.folder}",
            f"--token-auth-file={self.folder / 'tokens.csv'}",
            f"--service-account-key-file={key}",
            f"--service-account-signing-key-file={key}",
            f"--service-account-issuer=https://{HOST}:{port}",
            "--service-cluster-ip-range=10.96.0.0/16",
            "--endpoint-reconciler-type=none",
        )

        cluster = {"server": f"https://{HOST}:{port}", "certificate-authority": str(self.folder / "apiserver.crt")}
        settings = {
            "current-context": "test",
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "test", "user": {"token": token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        }
        self.kubeconfig.write_text(json.dumps(settings))

    def kubectl(self, *arguments: str) -> str:
        """Returns the output of a command that succeeds."""
        command = [str(self.programs / "kubectl"), f"--kubeconfig={self.kubeconfig}", *arguments]
        variables = {"HOME": str(self.folder)}
        ended = subprocess.run(command, env=variables, capture_output=True, text=True, check=False, timeout=90)
        if ended.returncode != 0:
            raise RejectionError(arguments, ended.stderr)
        return ended.stdout

    def is_ready(self) -> bool:
        """Returns whether the API server accepts requests."""
        try:
            self.kubectl("get", "--raw=/readyz")
        except RejectionError:
            return False
        return True

    def objects(self, kinds: str, namespace: str) -> dict[str, Any]:
        """Returns the objects of these kinds by their names."""
        items = json.loads(self.kubectl("get", kinds, "-n", namespace, "-o", "json"))["items"]
        return {item["metadata"]["name"]: item for item in items}

    def settle(self, namespace: str) -> dict[str, Any]:
        """Marks new pods as ready until no more appear, and returns the pods."""
        while True:
            time.sleep(QUIET_SECONDS)
            pods = self.objects("pods", namespace)
            new = [name for name, pod in pods.items() if pod["status"]["phase"] != "Running"]
            if not new:
                return pods
            for name in new:
                self.kubectl("patch", "pod", name, "-n", namespace, "--subresource=status", "-p", json.dumps(RUNNING))
