//! A flagged run opens with what went wrong, even if its clients noticed nothing.

use crate::support::program::Lab;

const SERVERS: &str = "\
name: orphan
nodes: [{name: a}, {name: b, replica_of: a}, {name: c, replica_of: a}]
names: [{name: db, leads_to: a}]
timeline:
  - {at: 2s, do: {crash: {node: a}}}
  - {at: 2200ms, do: {command: {node: b, run: [REPLICAOF NO ONE]}}}
  - {at: 2200ms, do: {point: {name: db, to: b}}}
";
const CLIENTS: &str = "clients: [{name: app, library: ioredis, start: db}]\n";
const ORPHAN: &str = "A replica was not replicating at the end of the run.";

/// Runs a command that flags its scenario, and returns the text below its title, on one line.
fn opening(lab: &Lab, arguments: &str) -> String {
    let ended = lab.shell(&format!("rebound {arguments} --no-advice"));
    assert_eq!(ended.code, 1, "{}{}", ended.stdout, ended.stderr);
    let words = ended.stdout.lines().skip(1).flat_map(str::split_whitespace);
    words.collect::<Vec<_>>().join(" ")
}

#[test]
fn a_run_and_its_page_open_with_a_finding_that_harmed_no_client() {
    let lab = Lab::empty();
    lab.write("s.yaml", &format!("{SERVERS}{CLIENTS}"));

    let text = opening(&lab, "run s.yaml");
    assert!(text.starts_with(ORPHAN), "{text}");
    assert!(text.contains("served without an error"), "{text}");

    lab.run(&["report", "s.yaml", "--out", "run.html"]);
    let page = lab.read("run.html");
    assert!(page.contains(&format!(">{ORPHAN} ")), "{page}");
}

#[test]
fn a_sweep_and_its_page_name_that_finding_before_their_totals() {
    let lab = Lab::empty();
    lab.write("s.yaml", &format!("{SERVERS}{CLIENTS}"));

    let expected = format!("flagged (100%). {ORPHAN} Over all runs: ");
    let text = opening(&lab, "sweep s.yaml --seeds 1..2 --html sweep.html");
    assert!(text.contains(&expected), "{text}");
    assert!(lab.read("sweep.html").contains(&expected));
}

#[test]
fn a_run_without_clients_opens_with_its_finding() {
    let lab = Lab::empty();
    lab.write("s.yaml", SERVERS);
    let text = opening(&lab, "run s.yaml");
    assert!(text.starts_with(ORPHAN), "{text}");
}

#[test]
fn a_run_whose_clients_were_harmed_opens_with_that_harm() {
    let lab = Lab::empty();
    let cut = "  - {at: 1s, do: {cut: {from: b, to: a, lasts: 1100ms}}}\n";
    lab.write("s.yaml", &format!("{SERVERS}{cut}{CLIENTS}"));

    let text = opening(&lab, "run s.yaml");
    let (first, _) = text.split_once(". ").unwrap();
    assert!(first.ends_with("write commands were lost"), "{text}");
}
