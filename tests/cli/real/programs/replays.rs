//! A replay confirms the run that `test` has saved, or says first what differs.

use serde_json::Value;

use super::{BUILTIN_SLEEP, assert_in_order};
use crate::sampling::each_in_ci;
use crate::support::program::Lab;

const SAME: &str = "This is the same run as the saved one";
const DIFFERS: &str = "rebound: warning: This run differs from the saved one";

/// A program whose requests depend on an argument, two variables and a file. It fails at its first
/// error.
const PROGRAM: &str = r#"
read name < settings
files=$(ls)
if [ "$REBOUND_CONTROL" ]; then
    exec 4<>/dev/tcp/${REBOUND_CONTROL/://}; echo FAILOVER crash AFTER SET >&4; read <&4
fi
exec 3<>/dev/tcp/$REBOUND_HOST/$REBOUND_PORT
for _ in 1 2 3 4 5 6 7 8; do
    echo SET $name $1 GET >&3; read <&3 || exit 1
    echo ${#CI} ${#TOKEN} $files; sleep 0.5
done
"#;

const TESTS: [&str; 2] = [
    "--on-request",
    "--failover crash --max-time 0 --duration 5s",
];

/// Runs a test, and returns the part of its result that has the commands.
fn save(options: &str) -> (Lab, Value) {
    let lab = Lab::empty();
    lab.write("job.sh", &format!("{BUILTIN_SLEEP}{PROGRAM}"));
    lab.write("settings", "cart\n");

    let ended = lab.shell(&format!(
        "CI=yes TOKEN=Zq7madeup rebound test --version 9.1 --json {options} -- bash job.sh one"
    ));
    let result: Value = serde_json::from_str(&ended.stdout).expect(&ended.stderr);
    let finding = result.pointer("/programs/0/failovers/0/failures/0");
    let commands = finding.unwrap_or(&result).clone();
    (lab, commands)
}

#[test]
fn a_replay_names_the_input_that_differs() {
    for test in each_in_ci(2, TESTS) {
        let (lab, saved) = save(&format!("{test} --env '*'"));
        let replay = saved["replay"].as_str().unwrap();
        assert_eq!(lab.shell("grep -r Zq7madeup .").code, 1);

        // The folder of the scenario is new, and an unused variable changes nothing.
        let same = lab.shell(&format!("CI=yes TOKEN=Zq7madeup UNUSED=1 {replay}"));
        assert_eq!(same.stderr, "");
        assert_in_order(&same.stdout, &[SAME]);

        let assert_differs = |command: String, expected: &str| {
            let text = lab.shell(&format!("{command} 2>&1")).stdout;
            let lines: Vec<&str> = text.lines().collect();
            assert!(lines[0].starts_with(DIFFERS), "{text}");
            assert_eq!(lines[1].trim(), expected, "{text}");
            assert!(!text.contains(SAME) && !text.contains("madeup"), "{text}");
        };
        let unchanged = format!("CI=yes TOKEN=Zq7madeup {replay}");

        assert_differs(format!("CI=yes {replay}"), "Missing variables: TOKEN");
        assert_differs(
            format!("CI=yes TOKEN=madeup {replay}"),
            "Changed variables: TOKEN",
        );
        assert_differs(
            unchanged.replace("job.sh one", "job.sh two"),
            r#"Changed program's arguments: "two" instead of "one""#,
        );
        lab.write("settings", "basket\n");
        assert_differs(unchanged, "Changed files: settings");
    }
}

#[test]
fn a_later_test_does_not_confirm_an_earlier_command() {
    let (lab, saved) = save("--on-request");
    lab.write("settings", "basket\n");
    lab.shell("rebound test --version 9.1 --on-request -- bash job.sh one");

    let earlier = lab.shell(saved["replay"].as_str().unwrap());
    assert_in_order(&earlier.stderr, &[DIFFERS, "Changed files: settings"]);
}

#[test]
fn a_scenario_without_its_record_claims_only_what_the_command_says() {
    let (lab, saved) = save("--on-request");
    let by_hand = format!("rebound replay {} -- bash job.sh one", saved["file"]);
    assert_in_order(&lab.shell(&by_hand).stdout, &[SAME]);

    lab.write("settings", "basket\n");
    assert_in_order(&lab.shell(&by_hand).stderr, &[DIFFERS]);

    std::fs::remove_dir_all(lab.path("rebound-test/runs")).unwrap();
    let silent = lab.shell(&by_hand);
    assert_eq!(silent.stderr, "");
    assert!(!silent.stdout.contains("the saved one"));

    let printed = lab.shell(saved["replay"].as_str().unwrap());
    assert_in_order(&printed.stderr, &[DIFFERS, "has no record"]);
}

#[test]
fn the_keep_command_warns_too_and_names_a_secret() {
    let (lab, saved) = save(&format!("{} --env TOKEN", TESTS[1]));
    let keep = saved["keep"].as_str().unwrap();

    let same = lab.shell(&format!("TOKEN=Zq7madeup {keep}"));
    assert!(!same.stderr.contains(DIFFERS), "{}", same.stderr);

    let other = lab.shell(&format!("TOKEN=another-secret {keep}"));
    assert_in_order(&other.stderr, &[DIFFERS, "cannot be compared: TOKEN"]);
}
