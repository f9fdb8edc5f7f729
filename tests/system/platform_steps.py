#!/usr/bin/env python3
"""Gives the edits and commands of a drill's changes to the platform for which they are printed.

A real Kubernetes control plane gets those for manifests. No pod may restart before its step, each
must return, and none may restart twice. `docker compose config` gets each edited Compose file. A
field that the text names in any other way fails its case.

With --rebound, the texts are those of its drills. With --cases, they come from a file that
sim/deployments/import/tests/changes/real_servers.rs writes, which has the edits that few drills recommend.

PROGRAMS is a folder with etcd, kube-apiserver, kube-controller-manager, kubectl, docker-compose and
openssl. The script needs PyYAML. runbooks.py follows the steps for the servers themselves.
"""

import argparse
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml
from control_plane import QUIET_SECONDS, ControlPlane, RejectionError
from plain_servers import run_rebound

DEPLOYMENTS = Path(__file__).resolve().parent / "deployments"
LOAD = "--seeds 1 --clients 1 --no-variations --jobs 1"

SPAN = re.compile(r"`([^`]+)`")
FIELD = re.compile(r"[a-z]\w*: .*|(spec|deploy|affinity)\.[\w.]+|volume\w+")
STRATEGIES = {"strategy", "updateStrategy"}
WORKLOAD = r"(?P<kind>\w+) (?P<name>[\w-]+) \("
EDIT = re.compile(rf" (in|to) (?P<where>.*?)(of )?{WORKLOAD}")
OF_WORKLOAD = re.compile(rf" of {WORKLOAD}")


@dataclass
class PlatformCase:
    """Changes to a file of `deployments`, which must have the texts of `covers`."""

    file: str
    # The options of a drill, or a name if `text` is given.
    options: str
    covers: list[str]
    # A text of the steps, and a mistake in its place that must make them fail.
    control: tuple[str, str] | None = None
    # The changes, with <manifest> for the file's path.
    text: str | None = None


DRILLS = [
    PlatformCase("sidecars.yaml", "--drill split-brain", ["patch ", "OnDelete"], (", rollingUpdate: null", "")),
    PlatformCase(
        "separate-sentinels.yaml",
        "--drill silent-host,lost-majority --placement one-host",
        ["a different host", "rollout pause", "-n shop"],
    ),
    PlatformCase("redis-8.yaml", "--drill split-brain", ["patch ", "docker compose up"]),
    PlatformCase("redis-8.yaml", "--drill silent-host,rolling-restart,split-brain", ["one host", "loadmodule"]),
]


class StepError(Exception):
    """A step has another effect than its text promises, or this script cannot follow it."""


class ComposeProject:
    """A Compose file. No command reaches a daemon."""

    def __init__(self, programs: Path, file: Path) -> None:
        """Checks the file as it is."""
        self.programs = programs
        self.file = file
        self.validate()

    def compose(self, *arguments: str) -> None:
        """Runs a command that must succeed."""
        command = [str(self.programs / "docker-compose"), "-f", str(self.file), *arguments]
        variables = {"HOME": str(self.file.parent), "DOCKER_HOST": f"unix://{self.file.parent}/no-daemon"}
        ended = subprocess.run(command, env=variables, capture_output=True, text=True, check=False)
        if ended.returncode != 0:
            raise RejectionError(arguments, ended.stderr)

    def validate(self) -> None:
        """Lets Compose judge the file."""
        self.compose("config", "--quiet")

    def edit(self, span: str, rest: str) -> None:
        """Makes the edit that a span and the `rest` of its line describe."""
        place = EDIT.match(rest)
        if not place:
            raise StepError("no test follows this field", span)

        project = yaml.safe_load(self.file.read_text())
        [(key, value)] = yaml.safe_load(span).items()
        if "top level" in place["where"]:
            project[key] = project.get(key, {}) | value
        else:
            service = project["services"][place["name"]]
            service[key] = value
            if "in place of any mount" in rest:
                service.pop("tmpfs", None)
        self.file.write_text(yaml.safe_dump(project))

    def follow(self, _target: str, line: str) -> None:
        """Checks the options of each command, and the file after each action."""
        for match in SPAN.finditer(line):
            span = match[1]
            if span.startswith("docker compose "):
                self.compose(*shlex.split(span)[2:], "--help")
            elif FIELD.fullmatch(span):
                self.edit(span, line[match.end() :])
        if line.startswith("    - "):
            self.validate()

    def finish(self) -> None:
        """Checks the last state of the file."""
        self.validate()


class KubernetesProject:
    """A manifest and its objects. The first StatefulSet has the servers, and its first pod the primary."""

    def __init__(self, plane: ControlPlane, file: Path, namespace: str) -> None:
        """Deploys it in `namespace`, unless it names its own."""
        self.plane = plane
        self.file = file
        self.original = self.read()
        self.namespace = self.original[0]["metadata"].get("namespace", namespace)
        self.servers = next(own["metadata"]["name"] for own in self.original if own["kind"] == "StatefulSet")
        # The commands of the preconditions, which apply at each restart.
        self.restart_commands: list[str] = []
        self.is_ascending = False
        self.replaced: set[str] = set()

        for name in {namespace, self.namespace} - plane.objects("namespaces", "default").keys():
            plane.kubectl("create", "namespace", name)
        plane.kubectl("config", "set-context", "--current", f"--namespace={namespace}")
        self.run(f"kubectl apply -f {file}")
        self.pods = self.current_pods()

    def read(self) -> list[Any]:
        """Returns the objects of the file."""
        return list(yaml.safe_load_all(self.file.read_text()))

    def run(self, command: str) -> str:
        """Runs a printed command."""
        return self.plane.kubectl(*shlex.split(command)[1:])

    def current_pods(self) -> dict[str, str]:
        """Returns the ID of each pod, once the controllers are done."""
        return {name: pod["metadata"]["uid"] for name, pod in self.plane.settle(self.namespace).items()}

    def edit(self, span: str, rest: str) -> None:
        """Makes the edit that a span and the `rest` of its line describe."""
        place = (EDIT if ": " in span else OF_WORKLOAD).match(rest)
        if not place:
            raise StepError("no test follows this field", span)

        objects = self.read()
        index = [(own["kind"], own["metadata"]["name"]) for own in objects].index((place["kind"], place["name"]))
        spec = objects[index]["spec"]
        if span == "spec.replicas":
            spec["replicas"] += 1
        elif span in STRATEGIES:
            spec.pop(span)
            spec |= {key: value for key, value in self.original[index]["spec"].items() if key == span}
        else:
            containers = spec["template"]["spec"]["containers"]
            places = {"the `spec` ": spec, "the pod template's `spec` ": spec["template"]["spec"]}
            places |= {f"the container {own['name']} ": own for own in containers}
            places[place["where"]] |= yaml.safe_load(span.replace("<size>", "1Gi"))
        self.file.write_text(yaml.safe_dump_all(objects))

    def follow(self, target: str, line: str) -> None:
        """Follows a precondition, or one action of a step."""
        self.is_ascending |= "by ascending ordinal" in line
        if "Stop it, and start it" in line:
            self.restart(target)

        for match in SPAN.finditer(line):
            span, rest = match[1], line[match.end() :]
            if span.startswith("kubectl ") and not target:
                self.restart_commands.append(span)
            elif span.startswith("kubectl "):
                self.run_step(span)
            elif span == "publishNotReadyAddresses: true":
                service = self.plane.objects("services", self.namespace)[self.servers]
                if not yaml.safe_load(span).items() <= service["spec"].items():
                    raise StepError("a precondition does not hold", span)
            elif (FIELD.fullmatch(span) or span in STRATEGIES) and not rest.startswith(" is immutable"):
                self.edit(span, rest)

    def run_step(self, command: str) -> None:
        """Runs a command that must leave all pods in place."""
        output = self.run(command)
        if "updatedReplicas" in command and int(output or 0) != len(self.pods_of(self.servers)):
            raise StepError("some pods are not updated", output)

        pods = self.current_pods()
        if not self.pods.items() <= pods.items():
            raise StepError("a pod restarted by itself", command)
        self.pods = pods

    def pods_of(self, workload: str) -> list[str]:
        """Returns their names, by ordinal."""
        return sorted(name for name in self.pods if name.startswith(f"{workload}-"))

    def restart(self, target: str) -> None:
        """Replaces the pods of a step. Unless the text has an order, it takes that of a rollout."""
        primary, *replicas = self.pods_of(self.servers)
        if "Sentinel" in target:
            self.resume_deployment()
            return

        delete = next(command for command in self.restart_commands if " delete pod " in command)
        for pod in [primary] if "primary" in target else sorted(replicas, reverse=not self.is_ascending):
            if pod in self.replaced:
                raise StepError("a second restart", pod)
            self.replaced.add(pod)

            self.run(delete.replace("<pod>", pod))
            self.pods = self.current_pods()
            if pod not in self.pods:
                raise StepError("a pod does not return", pod)

    def resume_deployment(self) -> None:
        """Replaces the Sentinels of a Deployment."""
        old = {name for name in self.pods if name not in self.pods_of(self.servers)}
        self.run(next(command for command in self.restart_commands if " rollout resume " in command))

        # No new pod is ready yet, so the controller must be waiting for the first one.
        time.sleep(QUIET_SECONDS)
        if len(stopped := old - self.plane.objects("pods", self.namespace).keys()) > 1:
            raise StepError("several Sentinels stopped together", stopped)

        self.pods = self.current_pods()
        if old & self.pods.keys():
            raise StepError("a Sentinel was not replaced", old)

    def finish(self) -> None:
        """Checks that the file is deployed, and that each workload has its former strategy."""
        self.run_step(f"kubectl apply -f {self.file}")
        for name, own in self.plane.objects("statefulsets", self.namespace).items():
            if own["spec"]["updateStrategy"]["type"] != "RollingUpdate":
                raise StepError("the strategy was not restored", name)

        written = {own["metadata"]["name"]: own["spec"].get("strategy", {}) for own in self.original if "spec" in own}
        for name, own in self.plane.objects("deployments", self.namespace).items():
            if own["spec"]["strategy"]["type"] != written[name].get("type", "RollingUpdate"):
                raise StepError("the strategy was not restored", name)


def follow(text: str, project: ComposeProject | KubernetesProject) -> None:
    """Follows each section of the changes. The step that names a diff runs the section's command."""
    for section in text.split("\n### ")[1:]:
        steps, _, block = section.partition("\n```sh\n")
        target = ""
        for line in steps.splitlines():
            if re.match(r"\d+\. ", line):
                target = line
            if "Apply the diff" in line:
                if not block:
                    raise StepError("a diff has no command", line)
                subprocess.run(["sh", "-ec", block.partition("\n```")[0]], check=True, capture_output=True)
            project.follow(target, line)
    project.finish()


def problem_of(text: str, file: Path, plane: ControlPlane, namespace: str) -> Exception | None:
    """Follows the steps on a new copy of a deployment."""
    shutil.copy(DEPLOYMENTS / file.name, file)
    is_compose = "services:" in file.read_text()
    try:
        follow(text, ComposeProject(plane.programs, file) if is_compose else KubernetesProject(plane, file, namespace))
    except (RejectionError, StepError, subprocess.CalledProcessError) as error:
        return error
    finally:
        # No controller of namespaces runs, so the objects go one by one.
        if not is_compose:
            plane.kubectl("delete", "--ignore-not-found", "-f", str(DEPLOYMENTS / file.name))
    return None


def passes(case: PlatformCase, folder: Path, plane: ControlPlane, rebound: Path) -> bool:
    """Runs a case on a file outside the current folder, and prints its result."""
    (folder / "work").mkdir(parents=True)
    file = Path(shutil.copy(DEPLOYMENTS / case.file, folder))

    os.chdir(folder / "work")
    if case.text:
        text = case.text.replace("<manifest>", str(file))
    else:
        run_rebound(rebound, "drill", file, *case.options.split(), *LOAD.split())
        [changes] = Path("rebound-drill").glob("changes-*.md")
        text = changes.read_text()
    problem = problem_of(text, file, plane, folder.name)

    if missing := [part for part in case.covers if part not in text]:
        problem = problem or StepError("the changes lack", missing)
    if case.control and not problem:
        control = problem_of(text.replace(*case.control), file, plane, f"{folder.name}-control")
        print(f"  without {case.control[0]!r}: {control!r}")
        problem = None if control else StepError("the control has passed")

    print(f"{'FAILED' if problem else 'passed'} {case.file} {case.options} {problem or ''}", flush=True)
    return problem is None


def main() -> int:
    """Returns the exit code."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=lambda text: Path(text).absolute())
    source = parser.add_mutually_exclusive_group(required=True)
    source.add_argument("--rebound", type=lambda text: Path(text).absolute())
    source.add_argument("--cases", type=Path)
    arguments = parser.parse_args()

    cases = DRILLS
    if arguments.cases:
        cases = [PlatformCase(**fields) for fields in json.loads(arguments.cases.read_text())]

    with ExitStack() as cleanup:
        folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        plane = ControlPlane(arguments.programs, folder, cleanup)
        results = [passes(case, folder / f"case-{index}", plane, arguments.rebound) for index, case in enumerate(cases)]
    return 0 if results and all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
