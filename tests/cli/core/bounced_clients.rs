//! The list of bounced clients, compared with a count of the redirects that `replay` prints.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use crate::sampling::each_in_ci;
use crate::support::bounced_clients::{assert_agrees_with_replay, listed};
use crate::support::commands::assert_valid;
use crate::support::program::Lab;

/// A failover on a lossy network, in which the seed decides how many clients bounce.
const LOSSY: &str = "
name: lossy-pair
version: 8.0.0-rc1
nodes: [{name: old}, {name: new, replica_of: old}]
network: {latency: 5ms, loss: 8%}
clients:
  - name: web
    count: 16
    library: warm
    workload: {mix: {get: 1}, pace: {closed: {workers: 2, think: 60ms}}}
timeline: [{at: 1s, do: {command: {node: old, run: [FAILOVER]}}}]
phases: {faults_until: 1500ms, load_until: 1600ms}
";

/// A seed of [`LOSSY`] with more bounced clients than a report keeps findings.
const SEED: &str = "5";

/// Runs [`SEED`] without the search for a fix.
const RUN: [&str; 5] = ["run", "s.yaml", "--seed", SEED, "--no-advice"];

/// Returns a folder with [`LOSSY`] as `s.yaml`.
pub fn lossy_lab() -> Lab {
    let lab = Lab::empty();
    lab.write("s.yaml", LOSSY);
    lab
}

#[test]
fn runs_with_and_without_bounces_agree_with_their_events() {
    let lab = lossy_lab();
    let counts: Vec<usize> = each_in_ci(7, 0..20)
        .map(|seed| assert_agrees_with_replay(&lab, &format!("s.yaml --seed {seed}")))
        .collect();

    assert_eq!(assert_agrees_with_replay(&lab, "s.yaml --version 7.2.7"), 0);
    assert!(counts.iter().any(|count| *count > 10), "{counts:?}");
}

#[test]
fn a_cluster_agrees_with_its_events() {
    let arguments = "cluster-stale-third-node --set app:count=1 --set arrivals:count=6";
    assert!(assert_agrees_with_replay(&Lab::empty(), arguments) > 0);
}

#[test]
fn commands_that_never_end_are_counted() {
    let lab = Lab::empty();
    let endless = LOSSY
        .replace("FAILOVER", "REPLICAOF new 6379")
        .replace("1600ms", "1600ms, settle_within: 500ms");
    lab.write("s.yaml", &endless);

    let (_, run) = lab.json(&["run", "s.yaml", "--no-advice"]);
    assert!(run["commands"]["unfinished"].as_u64() > Some(0));
    assert_eq!(assert_agrees_with_replay(&lab, "s.yaml"), 16);
}

#[test]
fn the_tables_and_the_headline_cover_every_client() {
    let lab = lossy_lab();
    let (_, run) = lab.json(&[&RUN[..], &["--html", "p.html"]].concat());
    assert_valid(&lab, "run", &run);
    let clients = listed(&run);
    assert!(clients.len() > 10);

    let text = lab.run(&[&RUN[..], &["--verbose"]].concat()).stdout;
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let page = lab.read("p.html");
    for entry in clients {
        let name = entry["client"].as_str().unwrap();
        let row = format!(" {name} {} {} ", entry["commands"], entry["max_chain"]);
        assert!(text.contains(&row), "{row}: {text}");
        assert!(page.contains(&format!(">{name}</a></th>")), "{name}");
    }

    let times = |field: &'static str| {
        clients
            .iter()
            .map(move |entry| entry[field].as_u64().unwrap())
    };
    let period = times("until_ns").max().unwrap() - times("since_ns").min().unwrap();
    let phrase = format!("within {} (up to", rebound_view::short_span(period));
    assert!(text.contains(&phrase), "{phrase}: {text}");
    assert!(page.contains(&phrase), "{phrase}");
}

#[test]
fn the_suggested_replay_follows_the_explained_client() {
    let lab = lossy_lab();
    let text = lab.run(&RUN).stdout;
    let heading = text.lines().find(|line| line.starts_with("bounce from"));
    let explained = heading.expect(&text).split(", ").nth(1).unwrap();
    let (_, run) = lab.json(&RUN);
    assert_eq!(run["findings"][0]["client"], explained);

    let plain = format!("rebound replay s.yaml --seed {SEED}");
    let expected = lab.shell(&format!("{plain} --client {explained}")).stdout;
    assert!(expected.contains("BOUNCE"), "{expected}");
    let suggested = text.lines().find(|line| line.starts_with("rebound replay"));
    for command in [&plain, suggested.expect(&text)] {
        assert_eq!(lab.shell(command).stdout, expected, "{command}");
    }
}

#[test]
fn the_diagram_of_a_page_opens_at_the_first_redirect() {
    let lab = lossy_lab();
    lab.run(&[&RUN[..], &["--html", "p.html"]].concat());
    let page = lab.read("p.html");
    let images: Vec<String> = page
        .split("src=\"data:image/svg+xml;base64,")
        .skip(1)
        .map(|rest| STANDARD.decode(rest.split('"').next().unwrap()).unwrap())
        .map(|bytes| String::from_utf8(bytes).unwrap())
        .collect();
    let [main, earlier] = &images[..] else {
        panic!("the page has {} diagrams", images.len());
    };

    let main = roxmltree::Document::parse(main).unwrap();
    let redirect = main
        .descendants()
        .find(|node| node.attribute("class") == Some("arrow c-redirect"));
    let y: f64 = redirect.unwrap().attribute("y2").unwrap().parse().unwrap();
    assert!(y < 400.0, "the redirect is out of view at {y}");
    assert!(earlier.contains("GET"));
}

#[test]
fn the_list_is_unknown_if_the_check_is_off_or_the_run_stopped_before_a_bounce() {
    let lab = Lab::empty();
    lab.write(
        "off.yaml",
        &format!("{LOSSY}checks: {{bounce: {{enabled: false}}}}"),
    );
    lab.write(
        "stopped.yaml",
        &format!("{LOSSY}budget: {{max_events: 200}}"),
    );
    for file in ["off.yaml", "stopped.yaml"] {
        let (_, run) = lab.json(&["run", file, "--seed", SEED]);
        assert_eq!(run.get("bounced_clients"), None, "{file}");
    }

    let text = lab
        .run(&["run", "off.yaml", "--seed", SEED, "--verbose"])
        .stdout;
    assert!(text.contains("because the bounce check is off"), "{text}");
}

#[test]
fn a_stored_run_without_the_list_says_so_unless_it_can_be_repeated() {
    let lab = lossy_lab();
    let (_, mut run) = lab.json(&RUN);
    lab.write("new.json", &run.to_string());
    run.as_object_mut().unwrap().remove("bounced_clients");
    lab.write("old.json", &run.to_string());

    for (input, is_known) in [
        ("new.json", true),
        ("old.json", false),
        ("old.json --scenario s.yaml", true),
    ] {
        let ended = lab.shell(&format!("rebound report {input} --out p.html"));
        assert_eq!(ended.code, 0, "{}", ended.stderr);
        let page = lab.read("p.html");
        assert_eq!(
            page.contains("the longest chain first"),
            is_known,
            "{input}"
        );
        assert_eq!(
            page.contains("clients are not listed"),
            !is_known,
            "{input}"
        );
    }
}
