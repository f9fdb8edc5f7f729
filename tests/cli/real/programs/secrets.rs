//! `--env` and `--plain-env`: no output shows a secret.

use std::io::Read;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flate2::read::ZlibDecoder;
use serde_json::json;

use super::{assert_in_order, lab_with, lossy_failover, output, report};
use crate::sampling::{each_in_ci, few_or_more, one_in};

/// Returns `text` with the diagrams and the timelines that pages embed.
pub(super) fn with_embedded_data(text: &str) -> String {
    let runs = text.split(|char: char| !char.is_ascii_alphanumeric() && !"+/=".contains(char));
    let mut all = String::new();
    for run in runs {
        match STANDARD.decode(run) {
            Ok(data) if run.len() > 200 => {
                let mut inflated = Vec::new();
                let is_deflated = ZlibDecoder::new(&data[..])
                    .read_to_end(&mut inflated)
                    .is_ok();
                all += &String::from_utf8_lossy(if is_deflated { &inflated } else { &data });
            }
            _ => all.extend([run, " "]),
        }
    }
    all
}

/// Runs a program that leaks a secret through each kind of output. `options` select the servers.
pub fn assert_every_output_is_masked(options: &str) {
    assert_sampled_outputs_are_masked(options, 1);
}

/// Checks each of the sampled outputs in CI, and otherwise every `step`th.
fn assert_sampled_outputs_are_masked(options: &str, step: usize) {
    let commands = one_in(
        3,
        [
            "run s.json -v --keep-files out --history out/history",
            "run s.json --format json",
            "replay s.json --all",
            "replay s.json --all --format json",
            "replay s.json --all --format svg",
            "replay s.json --all --format mermaid",
            "report s.json --seed 1 --out out/page.html",
            "sweep s.json --seeds 1 --annotations --junit out/j --sarif out/s --summary out/m --html out/h --resume out/r",
        ],
    );
    for command in each_in_ci(step, commands) {
        let lab = lossy_failover();
        lab.write("leaky.py", include_str!("leaky.py"));
        let ended = lab.shell(&format!(
            r#"mkdir out; export TOKEN='Zq7madeup/"<Xy+9='
            rebound {command} {options} --env TOKEN -- python3 -S leaky.py "$TOKEN" 2>&1
            code=$?; find out -type f -print -exec cat {{}} +; exit $code"#
        ));
        assert!(ended.code < 2, "{command}: {}", ended.stdout);
        let text = with_embedded_data(&ended.stdout).to_lowercase();
        assert!(text.contains("token"), "{command}: {text}");
        if let Some(at) = text.find("zq7") {
            panic!(
                "{command} shows the secret: {:.200}",
                &text[text.floor_char_boundary(at.saturating_sub(100))..]
            );
        }
    }
}

#[test]
fn no_output_shows_a_secret() {
    assert_sampled_outputs_are_masked("", 3);
}

#[test]
fn a_printed_command_has_plain_values_and_replays_without_showing_secrets() {
    let lab = lab_with(json!([]));
    lab.write(
        "p.sh",
        r#"[ "$1" = "$TOKEN" ] && echo "no $ROLE for $1"; exit 1"#,
    );
    let run = report(
        &lab,
        r#"run s.json --plain-env ROLE=primary --env "TOKEN=Zq7 it's" -- sh p.sh "Zq7 it's""#,
    );
    assert!(!run.to_string().contains("Zq7"), "{run}");
    let command = run["findings"][0]["replay"].as_str().unwrap();
    let replay = lab.shell(&format!(r#"TOKEN="Zq7 it's" {command}"#));
    assert_eq!(replay.stderr, "");
    assert_in_order(&replay.stdout, &["prints: no primary for ${TOKEN}"]);
}

#[test]
fn errors_show_no_secret() {
    let lab = lab_with(json!([]));
    let cases = [
        ("--plain-env T=1 -- true", "also a secret"),
        ("--plain-env URL=a:Zq7madeup -- true", "contains a secret"),
        ("--program 'cli -a Zq7madeup'", "expected GROUP=COMMAND"),
        ("-- yes Zq7madeup", "Its output ends: ${T}"),
    ];
    // The last program prints 100,000 lines before it is stopped.
    for (arguments, error) in cases.into_iter().take(few_or_more(3, cases.len())) {
        let text = output(
            &lab,
            &format!("run s.json --env T=Zq7madeup {arguments}"),
            2,
        );
        assert!(
            text.contains(error) && !text.contains("Zq7madeup"),
            "{text}"
        );
    }
}

#[test]
fn the_password_of_a_url_is_masked_and_its_printed_command_replays() {
    let lab = lab_with(json!([]));
    lab.write("p.sh", r#"echo "cannot use $1, ${#1} letters"; exit 1"#);
    let run = report(
        &lab,
        "run s.json --keep-files out -- sh p.sh redis://app:Zq7madeup@db:6379",
    );

    let kept = lab.shell("find out -type f -exec cat {} +").stdout;
    assert_in_order(&kept, &["redis://app:${REBOUND_URL_PASSWORD}@db:6379"]);
    assert!(!run.to_string().contains("Zq7"), "{run}");

    let command = run["findings"][0]["replay"].as_str().unwrap();
    let replay = lab.shell(&format!("REBOUND_URL_PASSWORD=Zq7madeup {command}"));
    assert_eq!(replay.stderr, "");
    assert_in_order(&replay.stdout, &["${REBOUND_URL_PASSWORD}", "29 letters"]);
}

#[test]
fn no_form_of_a_url_shows_its_password_in_the_report_or_on_the_page() {
    let lab = lab_with(json!([]));
    let urls = [
        "redis-sentinel://Zq7first@db:26379/0#prod",
        "redis://db?auth=Zq7second",
        "redis://app:42/Zq7third@db",
        "redis://:Zq7firstAndTail@db",
    ];
    let arguments = format!("run --html page.html -- false '{}'", urls.join("' '"));

    let text = output(&lab, &arguments, 1) + &with_embedded_data(&lab.read("page.html"));
    assert!(text.contains("REBOUND_URL_PASSWORD_4"), "{text}");
    assert!(!text.contains("Zq7") && !text.contains("AndTail"), "{text}");
}

#[test]
fn a_url_is_refused_as_the_name_of_a_variable() {
    let lab = lab_with(json!([]));
    for option in ["--env", "--plain-env"] {
        for url in ["redis://app:Zq7madeup@db?db=0", "app:Zq7madeup@db"] {
            let text = output(&lab, &format!("run {option} '{url}' -- false"), 2);
            assert!(text.contains("expected NAME=URL"), "{text}");
            assert!(!text.contains("Zq7"), "{text}");
        }
    }

    // .NET and Spring have such names.
    let names = "--plain-env Redis:Host=db --plain-env spring.redis.host=db";
    output(&lab, &format!("run {names} -- true"), 0);
}

#[test]
fn a_password_that_a_program_sets_on_a_simulated_server_is_not_shown() {
    let lab = lab_with(json!([]));
    lab.write(
        "set.sh",
        r#"exec 3<> "/dev/tcp/$REBOUND_HOST/$REBOUND_PORT"
printf 'CONFIG SET masterauth Zq7madeup\r\nLOGIN AUTH me Zq7second\r\n' >&3
read -r _ <&3
read -r _ <&3"#,
    );

    let story = lab
        .shell("rebound replay s.json --all -- bash set.sh")
        .stdout;
    assert!(story.contains("CONFIG SET masterauth …"), "{story}");
    assert!(!story.contains("Zq7"), "{story}");
}

#[test]
fn a_test_saves_no_password_of_a_url() {
    let lab = lossy_failover();
    let ended = lab.shell(&format!(
        "rebound test --version 9.1 --failover lost-reply --max-time 0 --junit out.xml \
         -- {} redis://app:Zq7madeup@db:6379 2>&1; cat out.xml; find rebound-test -type f -exec cat {{}} +",
        super::COUNTER
    ));

    assert_in_order(&ended.stdout, &["REBOUND_URL_PASSWORD", "<testsuites"]);
    assert!(!ended.stdout.contains("Zq7"), "{}", ended.stdout);
}

#[test]
fn a_url_that_is_passed_with_env_needs_no_second_variable() {
    let lab = lab_with(json!([]));
    for url in ["redis://:1234@db", "redis://:Zq7madeup@db"] {
        let ended = lab.shell(&format!(
            "rebound run s.json --format json --env URL={url} -- false {url}"
        ));
        assert_eq!(ended.stderr, "", "{url}");
        assert!(!ended.stdout.contains(url), "{}", ended.stdout);

        let run: serde_json::Value = serde_json::from_str(&ended.stdout).unwrap();
        assert_eq!(run["programs"][0]["variables"], json!(["URL"]));
    }
}
