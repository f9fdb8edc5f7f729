//! Programs that use TLS, with OpenSSL through Python as the client.
//!
//! The `assert_` functions take further options, with which they also run on real servers.

use serde_json::{Value, json};

use super::{assert_in_order, output, report};
use crate::sampling::{each_in_ci, few_or_more};
use crate::support::program::Lab;

pub const CLIENT: &str = "python3 -S client.py";

/// The client for runs that last a minute of virtual time, in which each call can be a handshake.
const SLOW_CLIENT: &str = "python3 -S client.py --pause 1.5";

/// Returns a folder with the client, and with a scenario, `s.json`, that has these steps.
pub fn lab_with(timeline: Value) -> Lab {
    let scenario = json!({
        "name": "s",
        "version": "9.1",
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "clients": [{"name": "app"}],
        "timeline": timeline,
        "phases": {"faults_until": "4s", "load_until": "5s", "settle_within": "2s"},
    });
    let lab = Lab::empty();
    lab.write("s.json", &scenario.to_string());
    lab.write("client.py", include_str!("secure_client.py"));
    lab
}

/// Returns the lines that a program has printed in `s.json`.
pub fn printed(lab: &Lab, arguments: &str) -> String {
    let run = report(lab, &format!("run s.json --no-advice {arguments}"));
    run["programs"][0]["executions"][0]["output_tail"].to_string()
}

pub fn assert_handshakes_stall_at_a_frozen_node(options: &str) {
    let lab = lab_with(json!([{"at": "1s", "do": {"pause": {"node": "a", "lasts": "3s"}}}]));
    for (flag, version) in [("", "TLSv1.3"), ("--tls12", "TLSv1.2")] {
        assert_in_order(
            &printed(&lab, &format!("{options} -- {CLIENT} {flag}")),
            &[version, "The handshake operation timed out", "served again"],
        );
    }
}

pub fn assert_same_results_as_without_tls(options: &str) {
    assert_client_has_same_results_as_without_tls(options, CLIENT);
}

fn assert_client_has_same_results_as_without_tls(options: &str, client: &str) {
    let lab = lab_with(json!([]));
    let results = |client_options: &str| {
        let test = "test --mode sentinel --failover frozen-primary --max-time 0 --duration 5s";
        let test = report(
            &lab,
            &format!("{test} {options} -- {client} {client_options}"),
        );
        test["programs"][0]["failovers"][0]["result"].clone()
    };

    let with_tls = results("--timeout 1");
    assert_eq!(with_tls, results("--timeout 1 --plain"));
    assert_ne!(with_tls, "failed");
    assert_eq!(results("--timeout 1000"), "failed");
}

/// A plain Valkey 9.1.0 with TLS sends `close_notify` after `QUIT`, but neither in answer to the
/// client's nor when it is killed.
pub fn assert_sessions_end_as_on_a_server(options: &str) {
    let lab = lab_with(json!([{"at": "1s", "do": {"crash": {"node": "a"}}}]));
    lab.write(
        "close.py",
        "import socket, ssl
def connect():
    link = socket.create_connection(('a', 6379))
    return ssl.create_default_context().wrap_socket(link, server_hostname='a', suppress_ragged_eofs=False)
link = connect()
value = b'v' * 300_000
link.sendall(b'*3\\r\\n$3\\r\\nSET\\r\\n$1\\r\\nk\\r\\n$300000\\r\\n%b\\r\\nGET k\\r\\nQUIT\\r\\n' % value)
print('quit', link.makefile('rb').read() == b'+OK\\r\\n$300000\\r\\n%b\\r\\n+OK\\r\\n' % value)
try: connect().unwrap()
except ssl.SSLError: print('closed without an answer')
try: connect().recv(1)
except ssl.SSLError: print('no alert')",
    );
    assert_in_order(
        &printed(&lab, &format!("{options} -- python3 -S close.py")),
        &["quit True", "closed without an answer", "no alert"],
    );
}

#[test]
fn a_handshake_stalls_at_a_frozen_node() {
    assert_handshakes_stall_at_a_frozen_node("");
}

#[test]
fn a_client_that_waits_in_a_handshake_is_stuck() {
    let lab = lab_with(json!([]));
    let test = |options: &str| {
        let test = "test --version 9.1 --max-time 0 --duration 5s --tls all";
        let client = format!("{SLOW_CLIENT} --timeout 1000 --reconnect");
        output(&lab, &format!("{test} {options} -- {client}"), 1)
    };

    // After a reply, the next handshake is the first to meet the frozen node.
    test("--failover frozen-primary");
    lab.shell("sed s/before-execution/after-reply/ $(ls rebound-test/* | head -1) > after.json");
    assert_in_order(
        &test("after.json --failover drill"),
        &["stuck-client", "no answer from `old`"],
    );
}

#[test]
fn a_test_has_the_same_results_as_without_tls() {
    // Without `--tls`, the control run starts over at its first handshake.
    let options = few_or_more("--version 9.1 --tls all", "--version 9.1");
    assert_client_has_same_results_as_without_tls(options, SLOW_CLIENT);
}

#[test]
fn a_session_ends_as_on_a_server() {
    assert_sessions_end_as_on_a_server("");
}

#[test]
fn a_seed_gives_the_same_bytes_whether_or_not_the_run_starts_over() {
    let lab = lab_with(json!([]));
    let run = |options: &str| {
        let run = report(&lab, &format!("run s.json {options} -- {CLIENT} --calls 2"));
        let output = &run["programs"][0]["executions"][0]["output_tail"];
        (run["trace_hash"].clone(), output.clone())
    };

    let detected = run("--seed 1");
    assert_eq!(detected, run("--seed 1 --tls all"));
    // The output has a hash of the handshake.
    assert_ne!(detected.1, run("--seed 2").1);
}

#[test]
fn a_program_without_tls_gets_no_variable_and_no_file() {
    let lab = lab_with(json!([]));
    let command = "-- sh -c 'env | grep -c _tls/; ls /_tls'";
    assert_in_order(&printed(&lab, command), &["\"0\"", "No such file"]);
    assert_in_order(
        &printed(&lab, &format!("--tls all {command}")),
        &["\"4\"", "ca.p12", "ca.pem"],
    );
}

#[test]
fn a_named_ca_file_gets_the_ca_only_in_the_simulation() {
    let lab = lab_with(json!([]));
    let client = format!("{CLIENT} --calls 1 --ca");

    // The simulation's CA with another signature and subject stands for the team's own.
    output(
        &lab,
        "run s.json --tls all --keep-files out -- cp /_tls/ca.pem copy.pem",
        4,
    );
    let rename = "openssl x509 -in out/*/programs/*/work/copy.pem -outform der \
                  | LC_ALL=C sed s/Rebound/Example/g | openssl x509 -inform der -out ca.pem";
    assert_eq!(lab.shell(rename).code, 0);
    let own = lab.read("ca.pem");

    assert_in_order(
        &output(&lab, &format!("test --version 9.1 -- {client} ca.pem"), 4),
        &["rejected the TLS certificate of old", "--tls-ca PATH"],
    );
    for path in ["ca.pem", "/etc/absent/ca.pem"] {
        let options = format!("--tls-ca {path} --keep-files kept -- {client} {path}");
        assert_in_order(&printed(&lab, &options), &["served"]);
    }
    assert_eq!(lab.read("ca.pem"), own);
    assert_eq!(lab.shell("find kept -name 'ca.*'").stdout, "");

    for (path, problem) in [
        (".", "regular file"),
        ("client.py", "expected certificates"),
    ] {
        let refusal = output(&lab, &format!("run s.json --tls-ca {path} -- true"), 2);
        assert_in_order(&refusal, &["--tls-ca", problem]);
    }
}

#[test]
fn names_only_expose_a_client_that_checks_the_address_of_a_redirect() {
    let lab = lab_with(json!([]));
    let test = |options: &str, client_options: &str, code| {
        let test = "test --version 9.1 --mode standalone --failover planned --max-time 0";
        let client = format!("{SLOW_CLIENT} --host old {client_options}");
        output(
            &lab,
            &format!("{test} --duration 5s {options} -- {client}"),
            code,
        )
    };

    // This client prints each redirect as an error.
    test("--accept planned:new-errors", "", 0);

    let clients: [(&str, &[&str]); 2] = [
        (
            "",
            &["rejected the TLS certificate of new", "verify a host name"],
        ),
        (
            "--verify-afterwards",
            &["stuck-client", "probably rejected", "verify a host name"],
        ),
    ];
    for (client_options, parts) in each_in_ci(2, clients) {
        assert_in_order(&test("--tls names", client_options, 1), parts);
    }
}

#[test]
fn a_runner_sees_each_line_once() {
    let lab = lab_with(json!([]));
    let test = "rebound test --version 9.1 --on-request --transparent";
    let ended = lab.shell(&format!("{test} -- {CLIENT} --calls 1"));

    let lines: Vec<_> = ended.stdout.lines().map(|line| &line[..6]).collect();
    assert_eq!(lines, ["starts", "TLSv1.", "served"], "{}", ended.stderr);
}

#[test]
fn a_certificate_from_the_future_is_explained_by_the_simulated_date() {
    let verify = "run -- sh -c 'echo certificate is not yet valid; exit 2'";
    assert_in_order(&output(&Lab::empty(), verify, 1), &["1 January 2026"]);
}

#[test]
fn a_program_that_uses_tls_for_only_some_servers_gets_a_warning() {
    const WARNING: &str = "it reached nodes with TLS, and nodes without it";
    let lab = lab_with(json!([]));
    let run = |second: &str| {
        let script = format!("{CLIENT} --calls 1; {CLIENT} --calls 1 {second}");
        output(&lab, &format!("run s.json -- sh -c '{script}'"), 0)
    };

    assert_in_order(&run("--plain"), &[WARNING]);
    assert!(!run("").contains("with TLS"));
}
