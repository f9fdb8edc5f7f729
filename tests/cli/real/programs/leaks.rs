//! Each way in for a secret, with each command that takes it: no output and no file has the secret.

use serde_json::{Value, json};

use super::secrets::with_embedded_data;
use super::{assert_in_order, lossy_failover, output, report};
use crate::sampling::few_or_more;
use crate::support::program::Lab;

/// The start of every secret here.
const MARK: &str = "zq7";

/// Logs in, loses writes that have its secrets as keys, and prints those secrets when it fails.
const PROGRAM: &str = r#"
secrets=("$@" $REBOUND_PASSWORD $REBOUND_PASSWORD_APP $DECLARED $DATABASE_URL $API_TOKEN $SETTINGS)
exec 3<> "/dev/tcp/$REBOUND_HOST/$REBOUND_PORT"
trap '' PIPE
ask() { echo "$*" >&3 && read -r -t 1 <&3; }
ask AUTH Zq7wrong
ask HELLO 3 AUTH nobody Zq7hello
ask AUTH "$REBOUND_PASSWORD"
sleep 0.6
for secret in "${secrets[@]}"; do ask SET "$secret" "$secret"; done
while [ -z "$REBOUND_CONTROL" ] && ask INCR n; do
    (( SECONDS < ${REBOUND_SECONDS%.*} )) || exit 0
    sleep 0.5
done
echo "cannot connect with ${secrets[*]}" | tee written >&2
exit 1
"#;

const COMMAND: &str = "bash leak.sh --password Zq7option --api-key=Zq7joined --pass Zq7s \
    redis://app:Zq7url@db redis://app:Zq7u@db db:6379,password=Zq7field valkey-cli -a Zq7cli";
const ENVIRONMENT: &str = "DATABASE_URL=postgres://app:Zq7inherited@db/x API_TOKEN=Zq7named \
    SETTINGS=host=db,password=Zq7i";
const OPTIONS: &str = "--env '*' --env DECLARED=Zq7d --set 'user=app on >Zq7account ~* &* +@all'";
const CI_OUTPUTS: &str =
    "--annotations --junit out/junit --sarif out/sarif --summary out/summary --html out/page.html";

/// Returns a folder whose scenario has a `password`, and one in its `config`.
fn lab() -> Lab {
    let lab = lossy_failover();
    let mut scenario: Value = serde_json::from_str(&lab.read("s.json")).unwrap();
    scenario["config"] = json!({"requirepass": "Zq7config", "masterauth": "Zq7config"});
    scenario["password"] = json!("Zq7scenario");
    lab.write("s.json", &scenario.to_string());
    lab.write("leak.sh", PROGRAM);
    lab
}

/// Runs `rebound`, and checks its output and all new files. Returns the output.
#[track_caller]
fn assert_no_leak(lab: &Lab, arguments: &str) -> String {
    let ended = lab.shell(&format!(
        "mkdir -p out; {ENVIRONMENT} rebound {arguments} 2>&1; code=$?
         find . -type f ! -path ./s.json ! -name leak.sh ! -name written ! -name '*.conf' -print -exec cat {{}} + >&2
         exit $code"
    ));
    assert!(
        ![2, 70].contains(&ended.code),
        "{arguments}: {}",
        ended.stdout
    );

    let all = ended.stdout.clone() + &ended.stderr;
    let text = with_embedded_data(&all).to_lowercase();
    if let Some(at) = text.find(MARK) {
        let context = &text[text.floor_char_boundary(at.saturating_sub(150))..];
        panic!("{arguments} shows a secret: {context:.300}");
    }
    ended.stdout
}

#[test]
fn no_command_that_runs_a_program_shows_a_secret() {
    let test = "test s.json --version 9.1 --failover drill --extra-runs 0";
    let commands = [
        format!("{test} {CI_OUTPUTS} --resume out/checkpoint"),
        "run s.json --json --keep-files out --history out/history --html out/page.html".to_owned(),
        format!(
            "test --version 9.1 --on-request --transparent --set requirepass=Zq7set {CI_OUTPUTS}"
        ),
        format!("{test} --json"),
        format!("sweep s.json --seeds 1 --resume out/checkpoint {CI_OUTPUTS}"),
        "compare s.json --versions 8.1,9.1 --seeds 1 --html out/h --summary out/m".to_owned(),
        format!("check s.json --scenarios . --keep --seed 1 {CI_OUTPUTS}"),
        "sweep s.json --seeds 1 --json".to_owned(),
        "run s.json -v".to_owned(),
        "cause s.json".to_owned(),
        "cause s.json --json".to_owned(),
        "replay s.json --all".to_owned(),
        "replay s.json --all --format json".to_owned(),
        "replay s.json --all --format svg".to_owned(),
        "report s.json --seed 1 --out out/page.html".to_owned(),
        "shrink s.json --seed 1 --max-time 2s --out out/small.json".to_owned(),
    ];
    for command in &commands[..few_or_more(3, commands.len())] {
        assert_no_leak(&lab(), &format!("{command} {OPTIONS} -- {COMMAND}"));
    }
}

#[test]
fn a_printed_command_names_each_missing_secret_and_then_replays() {
    let lab = lab();
    let run = report(
        &lab,
        "run s.json -- bash leak.sh --password abc valkey-cli -a Zq7cli",
    );
    let mut findings = run["findings"].as_array().unwrap().iter();
    let failed = findings.find(|it| it["check"] == "program-failed").unwrap();
    let replay = failed["replay"].as_str().unwrap();
    assert!(!replay.contains("abc"), "{replay}");

    let refused = lab.shell(replay).stderr;
    assert_in_order(&refused, &["REBOUND_COMMAND_PASSWORD", "export it"]);

    let replayed = lab.shell(&format!(
        "REBOUND_COMMAND_PASSWORD=abc REBOUND_COMMAND_PASSWORD_2=Zq7cli REBOUND_PASSWORD=Zq7scenario {replay}"
    ));
    assert_in_order(
        &replayed.stdout,
        &["--password ${REBOUND_COMMAND_PASSWORD} "],
    );
}

#[test]
fn a_saved_scenario_says_how_to_supply_its_password() {
    let lab = lab();
    let test = report(
        &lab,
        "test s.json --version 9.1 --failover drill --extra-runs 0 -- bash leak.sh",
    );
    let saved = lab.shell("ls rebound-test/*.json").stdout;
    let saved = saved.lines().next().unwrap_or_else(|| panic!("{test}"));

    let refusal = output(&lab, &format!("run {saved} -- true"), 2);
    assert_in_order(&refusal, &["--env REBOUND_PASSWORD="]);
}

#[test]
fn a_recording_has_no_password_and_its_logins_keep_their_outcomes() {
    let lab = lab();
    let command = format!("bash -c 'bash leak.sh \"$@\" 2>/dev/null' {COMMAND}");
    assert_no_leak(
        &lab,
        &format!("serve s.json --record out/session.json {CI_OUTPUTS} -- {command}"),
    );

    let story = assert_no_leak(&lab, "replay out/session.json --all");
    assert_in_order(&story, &["WRONGPASS", "SET"]);
    assert!(!story.contains("NOAUTH"), "{story}");
}

#[test]
fn a_recording_has_no_hash_of_a_password() {
    let lab = lab();
    let hash = "a7".repeat(32);
    lab.write(
        "leak.sh",
        &format!(
            "exec 3<> /dev/tcp/$REBOUND_HOST/$REBOUND_PORT
             echo 'ACL SETUSER app on #{hash} !{hash}' >&3; read -r -t 1 <&3"
        ),
    );
    lab.shell("rebound serve s.json --record session.json -- bash leak.sh");

    let session = lab.read("session.json");
    assert!(session.contains("SETUSER"), "{session}");
    assert!(!session.contains(&hash), "{session}");
}

#[test]
fn no_command_that_reads_a_deployment_shows_a_secret() {
    let files = "valkey.conf sentinel.conf --set 'user=app on >Zq7account ~* &* +@all'";
    let drill = format!("drill {files} --drill quick-restart --clients 1 --seeds 1");
    let commands = [
        format!("init {files} --out out/s.yaml"),
        format!("{drill} {CI_OUTPUTS} --resume out/checkpoint"),
        format!("{drill} --json --no-advice"),
        format!("init {files} --json"),
    ];
    for command in &commands[..few_or_more(1, commands.len())] {
        let lab = Lab::empty();
        lab.write(
            "valkey.conf",
            "requirepass Zq7config\nmasterauth Zq7config\nuser own on >Zq7user ~* +@all\n\
             tls-key-file-pass Zq7key\nrename-command FLUSHALL Zq7renamed\n",
        );
        lab.write(
            "sentinel.conf",
            "sentinel monitor prod 10.0.0.1 6379 2\nsentinel auth-pass prod Zq7config\n\
             requirepass Zq7sentinel\nsentinel sentinel-pass Zq7sentinel\n",
        );
        assert_no_leak(&lab, command);
    }
}

#[test]
fn the_command_of_a_baseline_takes_its_secrets_from_variables() {
    let lab = lab();
    lab.write(
        "leak.sh",
        r#"while (( SECONDS < ${REBOUND_SECONDS%.*} )); do
               exec 3<> /dev/tcp/db/6379 && echo "SET k $((++n))" >&3 && read -r -t 1 <&3
               sleep 0.5
           done"#,
    );
    let offer = assert_no_leak(
        &lab,
        "test --version 9.1 --mode dns --failover crash --duration 5s --extra-runs 0 \
         --max-outage 1ms --env KEY=Zq7declared \
         -- bash leak.sh --password=Zq7option Zq7declared '${HOME} redis://app:Zq7url@db'",
    );
    let command = offer.lines().find(|line| line.contains("--since"));
    let command = command.unwrap_or_else(|| panic!("{offer}"));

    let words = lab.shell(&format!(
        "KEY=k PASSWORD_1=one PASSWORD_2='t wo'; printf '<%s>' {command}"
    ));
    assert_in_order(
        &words.stdout,
        &["<--password=one><k><${HOME} redis://app:t wo@db>"],
    );
    assert_in_order(
        &lab.shell(&format!("KEY=k; {command}")).stderr,
        &["PASSWORD_1"],
    );
}

#[test]
fn a_common_word_in_an_inherited_password_leaves_other_text_alone() {
    let lab = lab();
    let ended = lab.shell(
        "DB_PASSWORD=postgres rebound test --version 9.1 --on-request --transparent \
         -- sh -c 'echo src/postgres/db.go postgres://app:$DB_PASSWORD@db'",
    );
    assert_in_order(
        &ended.stdout,
        &["src/postgres/db.go postgres://app:${DB_PASSWORD}@db"],
    );
}
