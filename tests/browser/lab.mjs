// A folder with small inputs, in which commands run as a reader would paste them.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { folder, rebound } from "./fixture.mjs";

const INPUTS = {
  // The space in the name must survive each command that a page offers.
  "slow handover.yaml": `
name: slow-handover
version: 8.0.0-rc1
nodes: [{name: old}, {name: new, replica_of: old}]
network: {latency: 5ms}
clients:
  - {name: web, count: 4, library: valkey-go-redirect}
  - {name: readers, count: 5, library: valkey-go-redirect, workload: {mix: {get: 1}}}
timeline:
  - {at: 1s, do: {command: {node: old, run: [FAILOVER TIMEOUT 10000]}}}
  - {when: {node: old, failover_state: failover-in-progress}, may_fail: true, do: {clog: {from: old, to: new, lasts: 300ms}}}
phases: {faults_until: 2s, load_until: 3s}
`,
  "crash.yaml": `
name: crash
cluster: {shards: 3, replicas: 1}
config: {cluster-node-timeout: 2s}
clients:
  - {name: app, count: 8, library: valkey-go-cluster, workload: {pace: {closed: {workers: 1, think: 100ms}}}}
timeline: [{at: 1s, do: {crash: {node: shard-1-0}}}]
checks: {no-primary: {allowed_for: 2s}}
phases: {faults_until: 5s, load_until: 7s}
`,
  "writer.py": `
import socket, time
with socket.create_connection(("localhost", 6379), timeout=1) as server:
    while True:
        server.send(b"SET key value\\r\\n")
        assert server.recv(100) == b"+OK\\r\\n"
        time.sleep(0.2)
`,
  "valkey.conf": "port 6379\n",
  "sentinel.conf": "sentinel monitor prod 10.0.0.1 6379 2\nsentinel down-after-milliseconds prod 5000\n",
};

export const HANDOVER = "'slow handover.yaml'";

/** Adds options to a command line, before any program that it names. */
function withOptions(line, options) {
  return line.replace(/ -- |$/, ` ${options}$&`);
}

export class Lab {
  constructor(name) {
    this.folder = join(folder, name);
    rmSync(this.folder, { recursive: true, force: true });
    mkdirSync(join(this.folder, "bin"), { recursive: true });
    symlinkSync(rebound, join(this.folder, "bin/rebound"));
    for (const [file, text] of Object.entries(INPUTS)) writeFileSync(join(this.folder, file), text);
  }

  /** Runs a line in a shell, and returns what it prints. A flagged or drifted result is no failure. */
  shell(line) {
    const env = { ...process.env, PATH: `${join(this.folder, "bin")}:${process.env.PATH}` };
    const { status, stdout, stderr } = spawnSync("sh", ["-c", line], {
      cwd: this.folder, env, encoding: "utf8", maxBuffer: 1 << 28,
    });
    assert.ok([0, 1, 3, 6].includes(status), `${line}: exit code ${status}\n${stderr}`);
    return stdout;
  }

  json(line) {
    return JSON.parse(this.shell(withOptions(line, "--json")));
  }

  /** Runs a command with `--html`, and returns the page's path and the command's JSON. */
  page(name, line) {
    return { json: this.json(withOptions(line, `--html ${name}.html`)), path: join(this.folder, `${name}.html`) };
  }

  /** Returns the page of a kept seed that was clean, and is flagged since its scenario changed. */
  failedCheck() {
    const scenario = INPUTS["slow handover.yaml"];
    const file = join(this.folder, "kept.yaml");
    writeFileSync(file, scenario.replace("FAILOVER TIMEOUT 10000", "PING"));
    this.shell("rebound check kept.yaml --keep --seed 1 --scenarios kept");
    writeFileSync(file, scenario);
    return this.page("check", "rebound check --scenarios kept");
  }
}
