//! Writes the fixtures of the next release with the current binary, for `.ci/record-release`.

use std::fs;
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use serde_json::json;

use crate::interface::Offered;
use crate::machine_paths;
use crate::release::{Release, copy_tree};

/// The release whose inputs every later release uses too.
const TEMPLATE: &str = "b33b1f9";

/// The files that people or real servers wrote. The commands below write all others.
const INPUTS: [&str; 10] = [
    "scenarios",
    "ruled",
    "failing",
    "pinned",
    "pinned.py",
    "asks.py",
    "typed.yaml",
    "reshard.yaml",
    "sentinel.conf",
    "recording.jsonl",
];

/// The commands that write stored files. `> FILE` keeps the standard output.
const STORED: &str = "\
check --scenarios scenarios -j 1 --keep
check --scenarios scenarios -j 1 --format json > check.json
run scenarios/small.json --seed 1 --record schedule.json --format json > run.json
run scenarios/small.json --seed 1 --history history.edn
sweep scenarios/small.json --seeds 0..8 -j 1 --format json > sweep.json
sweep scenarios/small.json --seeds 0..8 -j 1 --detail --format json > sweep-detail.json
sweep scenarios/small.json --seeds 0..6 -j 1 --resume sweep-state.json
sweep scenarios/small.json --seeds 0..8 -j 1 --shard 1/2 --resume shard-1.json
sweep scenarios/small.json --seeds 0..8 -j 1 --shard 2/2 --resume shard-2.json
sweep scenarios/small.json --seeds 0..8 -j 1 --swarm --keep finds --format json > swarm.json
sweep scenarios/small.json --seeds 0..4 -j 1 --server SERVER --format json > sweep-server.json
sweep scenarios/small.json --seeds 0..4 -j 1 --server SERVER --shard 1/2 --resume shard-server-1.json
sweep scenarios/small.json --seeds 0..4 -j 1 --server SERVER --shard 2/2 --resume shard-server-2.json
compare scenarios/small.json --seeds 0..4 -j 1 --versions 8.0.0-rc1,7.2.7 --format json > compare.json
drill --clients 1 --no-variations --seeds 1 -j 1 --resume init-state.json
compare scenarios/small.json --seeds 0..6 -j 1 --versions 8.0.0-rc1,8.0.1 --resume compare-state.json
compare scenarios/small.json --seeds 0..4 -j 1 --vary repl-timeout=30s,60s --format json > vary.json
audit scenarios/small.json --seeds 0..2 -j 1 --server SERVER --format json > audit.json
audit scenarios/small.json --seeds 0..2 -j 1 --server SERVER --shard 1/2 --resume shard-audit-1.json
audit scenarios/small.json --seeds 0..2 -j 1 --server SERVER --shard 2/2 --resume shard-audit-2.json
audit sentinel-stale-reports --seeds 1 -j 1 --server SERVER --resume audit-hazard-state.json
run scenarios/small.json --format json -- /usr/bin/env python3 client.py > run-program.json
sweep scenarios/small.json --seeds 0..2 -j 1 --format json -- /usr/bin/env python3 client.py > sweep-program.json
sweep scenarios/small.json --seeds 0..2 -j 1 --shard 1/2 --resume shard-program-1.json -- /usr/bin/env python3 client.py
sweep scenarios/small.json --seeds 0..2 -j 1 --shard 2/2 --resume shard-program-2.json -- /usr/bin/env python3 client.py
check --scenarios scenarios -j 1 --keep --seed 1 --seeds-per-scenario 1 --server SERVER
audit --seeds 0..2 -j 1 --server SERVER --corpus corpus
test --mode standalone --failover planned,crash --version 9.1 -j 1 --keep tested --max-time 0 --format json -- /usr/bin/env python3 pinned.py > test.json
test --mode standalone --failover planned,crash --version 9.1 -j 1 --keep tested --shard 1/2 --resume shard-test-1.json -- /usr/bin/env python3 pinned.py
test --mode standalone --failover planned,crash --version 9.1 -j 1 --keep tested --shard 2/2 --resume shard-test-2.json -- /usr/bin/env python3 pinned.py
shrink scenarios/small.json -j 1 --out shrunk.json
shrink ruled/held.yaml -j 1 --out shrunk.yaml
check ruled/held.yaml --keep --seed 1 -j 1
init --out starter.yaml
serve scenarios/small.json --record session.json -- /usr/bin/env python3 client.py
init --clients 2 --drill crash --out drill.json
init --clients 2 --drill crash --out drill.yaml
drill --clients 1 --drill quick-restart --no-variations --seeds 1 -j 1 --format json > drilled.json
drill sentinel.conf --drill split-brain --clients 1 --seeds 1 -j 1 --no-advice --format json > drill-baseline.json
report sweep.json --out pages/sweep.html";

/// The commands whose outputs the snapshot pins. One that writes `out.*` has that file pinned.
const OUTPUTS: &str = "\
bisect scenarios/small.json --seeds 0..2 -j 1 --format json
cause scenarios/small.json -j 1 --format json
check --scenarios failing -j 1 --format json
check --scenarios failing -j 1 --junit out.xml
check --scenarios failing -j 1 --sarif out.sarif
check-history history.edn --format json
compare --versions 8.1,9.0 --failover cluster/crash --seeds 0..4 -j 1 --format json
compare drill.json --suggest --seeds 0..5 -j 1 --format json
compare scenarios/small.json --seeds 0..4 -j 1 --vary repl-timeout=30s,60s --format json
compare scenarios/small.json --seeds 0..4 -j 1 --versions 8.0.0-rc1,7.2.7 --format json
drill --clients 1 --drill quick-restart --no-variations --seeds 1 -j 1 --accept quick-restart --format json
drill --clients 1 --drill quick-restart --no-variations --seeds 1 -j 1 --format json
drill sentinel.conf --drill quick-restart --clients 1 --seeds 1 -j 1 --no-advice --max-outage 10m --format json
drill sentinel.conf --drill quick-restart,split-brain,crash --clients 1 --seeds 1 -j 1 --format json
drill sentinel.conf --drill split-brain --clients 1 --seeds 1 -j 1 --no-advice --max-lost-writes 0 --accept split-brain:lost-write --format json
explore scenarios/small.json --clients 1 --commands 1 -j 1 --format json
drill --platform elasticache --client ioredis --clients 1 --drill all --no-variations --seeds 1 --format json
libraries --format json
merge audit-hazard-state.json --format json
merge shard-1.json shard-2.json --format json
merge shard-program-1.json shard-program-2.json --format json
merge shard-test-1.json shard-test-2.json --format json
mutate scenarios/small.json --seeds 0..2 -j 1 --broken pause-lifted-early --format json
replay scenarios/cluster.json --seed 1 --state --format json
replay scenarios/small.json --seed 1 --format json
replay scenarios/small.json --seed 1 --state --until 1.1s --format json
report scenarios/small.json --seed 1 --out page.html --format json
run scenarios/cluster.json --seed 1 --format json
run scenarios/sentinel.json --seed 1 --format json
run scenarios/small.json --seed 1 --format json
run scenarios/small.json --seed 1 --version 7.2.7 --format json
scenarios --format json
shrink scenarios/small.json -j 1 --format json
sweep scenarios/small.json --seeds 0..8 -j 1 --detail --format json
sweep scenarios/small.json --seeds 0..8 -j 1 --junit out.xml
sweep scenarios/small.json --seeds 0..8 -j 1 --sarif out.sarif
sweep scenarios/small.json --seeds 0..8 -j 1 --swarm --format json
test --mode standalone --failover planned,crash --version 9.1 -j 1 --max-time 0 --keep tested --format json -- python3 pinned.py
test --on-request --mode sentinel --version 9.1 --format json -- python3 asks.py
versions --format json";

/// Keeps the fixtures only if `REBOUND_FIXTURES` names a folder for them.
#[test]
#[ignore = "needs a real server: run .ci/record-release"]
fn the_current_binary_writes_all_fixtures() {
    let release = Release::named(TEMPLATE);
    let expected_files = names(&release.path(""));
    write_stored_files(&release);
    let offered = Offered::observe(&release, OUTPUTS.lines());
    let text = serde_json::to_string_pretty(&offered).expect("JSON");
    fs::write(release.path("offered.json"), text).expect("a writable copy");
    remove(&release.path("page.html"));
    remove(&release.path("rebound-audit"));

    machine_paths::remove_opened_files(&release.path(""));
    let paths = machine_paths::find_in(&release.path(""));
    assert!(paths.is_empty(), "{}", paths.join("\n"));
    release.expect("merge shard-test-1.json shard-test-2.json", &[1]);

    let files = names(&release.path(""));
    let missing = expected_files.iter().filter(|name| !files.contains(name));
    assert_eq!(Vec::from_iter(missing), [""; 0]);
    let offered = release.json("offered.json");
    for (line, shape) in offered["outputs"].as_object().expect("an object") {
        assert_ne!(shape["paths"], json!({}), "`{line}` printed nothing");
    }
    if let Some(folder) = std::env::var_os("REBOUND_FIXTURES") {
        copy_tree(&release.path(""), folder.as_ref());
    }
}

/// Replaces all files but the inputs with those that the current binary writes.
fn write_stored_files(release: &Release) {
    let servers = std::env::var("REBOUND_SERVERS").expect("REBOUND_SERVERS lists real servers");
    let server = fs::canonicalize(servers.split(':').next().unwrap_or_default()).expect("a server");
    // A relative link keeps the paths of this machine out of the results.
    let link = release.path("valkey-server");
    for name in names(&release.path("")) {
        if !INPUTS.contains(&name.as_str()) {
            remove(&release.path(&name));
        }
    }
    std::os::unix::fs::symlink(&server, &link).expect("a link");
    let write = |file, text: &str| fs::write(release.path(file), text).expect("a writable copy");
    write("action.yml", include_str!("../../action.yml"));
    write("client.py", include_str!("client.py"));
    fs::create_dir(release.path("pages")).expect("a directory");
    for line in STORED.lines() {
        let (command, file) = line.split_once(" > ").unzip();
        let command = command.unwrap_or(line).replace("SERVER", "./valkey-server");
        // Without a server, `check` skips the template's seed of real servers, and is inconclusive.
        let skips_a_seed = line.starts_with("check") && !line.contains("SERVER");
        let codes: &[i32] = if skips_a_seed { &[0, 1, 3] } else { &[0, 1] };
        let outcome = release.expect(&command, codes);
        if let Some(file) = file {
            write(file, &outcome.stdout);
        }
    }
    save_deployment(release, &server);
    write("flaky.sh", include_str!("flaky.sh"));
    save_delays(release);
    let mut kept = release.path("finds");
    while kept.is_dir() {
        kept = kept.join(&names(&kept)[0]);
    }
    fs::rename(kept, release.path("kept.json")).expect("a scenario of the search");
    for temporary in [release.path("finds"), release.path("client.py"), link] {
        remove(&temporary);
    }
}

/// Has `shrink` save the delays that break `flaky.sh`. The failing seeds depend on the machine.
fn save_delays(release: &Release) {
    let with_test = |command: &str| format!("{command} -- /bin/sh flaky.sh");
    let fails = |seed: &u64| release.run(&with_test(&format!("run --seed {seed}"))).code == 1;
    let seed = (0..100).find(fails).expect("a seed fails");

    let shrink = format!("shrink --seed {seed} -j 1 --out delays.json");
    release.expect(&with_test(&shrink), &[0]);
}

/// Starts `server`, and has `init --save` ask it through the `valkey-cli` beside it.
fn save_deployment(release: &Release, server: &Path) {
    let free = TcpListener::bind("127.0.0.1:0").and_then(|listener| listener.local_addr());
    let address = free.expect("a free port");
    let (cli, port) = (server.with_file_name("valkey-cli"), address.port());
    let script = release.path("valkey-cli");
    let text = format!("#!/bin/sh\nexec '{}' -p {port} \"$@\"\n", cli.display());
    fs::write(&script, text).expect("a writable copy");
    fs::set_permissions(&script, PermissionsExt::from_mode(0o755)).expect("a script");
    let mut node = Command::new(server)
        .args([
            "--bind",
            "127.0.0.1",
            "--dir",
            "/",
            "--save",
            "",
            "--port",
            &port.to_string(),
        ])
        .stdout(Stdio::null())
        .spawn()
        .expect("a server");
    for _ in (0..600).take_while(|_| TcpStream::connect(address).is_err()) {
        std::thread::sleep(Duration::from_millis(100));
    }
    let saved = release.run("init --drill quick-restart --save deployment.txt --cli ./valkey-cli");
    node.kill().expect("a running server");
    node.wait().expect("an exit status");
    remove(&script);
    assert_eq!(saved.code, 0, "{}", saved.stderr);
}

/// Returns the sorted names in a directory.
fn names(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).expect("a directory");
    let names = entries.map(|entry| entry.expect("an entry").file_name());
    let mut names: Vec<String> = names.map(|it| it.to_string_lossy().into_owned()).collect();
    names.sort();
    names
}

fn remove(path: &Path) {
    let removed = fs::remove_file(path).or_else(|_| fs::remove_dir_all(path));
    removed.unwrap_or_else(|error| panic!("{path:?}: {error}"));
}
