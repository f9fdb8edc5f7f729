//! `cause` for a test that starts its own servers, and sends a request too early.

use serde_json::Value;

use super::{assert_has, server};
use crate::support::program::{Ended, Lab};

/// Starts a server, and defines `ask`, which leaves one line of its reply in `reply`.
const ONE_SERVER: &str = r#"
valkey-server --port 7001 --save '' > /dev/null &
until { exec 3<> /dev/tcp/127.0.0.1/7001; } 2> /dev/null; do sleep 0.1; done
ask() { echo "$1" >&3 && read -r reply <&3; }
"#;

/// A folder with `test.sh`, in which commands find the tools of one release.
struct RaceLab(Lab);

impl RaceLab {
    fn new(test: &str) -> RaceLab {
        let lab = Lab::empty();
        lab.write("test.sh", test);
        RaceLab(lab)
    }

    fn shell(&self, command: &str) -> Ended {
        let binary = server("9.1.0").canonicalize().unwrap();
        let folder = binary.parent().unwrap().display();
        self.0.shell(&format!("PATH={folder}:$PATH; {command}"))
    }

    /// Returns the first seed in which the test fails.
    fn failing_seed(&self) -> u64 {
        let fails = |seed: &u64| {
            self.shell(&format!("rebound run --seed {seed} -- bash test.sh"))
                .code
                == 1
        };
        (0..60).find(fails).expect("a seed fails")
    }

    /// Returns the exit code of `cause` and its answer.
    fn cause(&self, run: &str) -> (i32, Value) {
        let ended = self.shell(&format!("rebound cause {run} --json -- bash test.sh"));
        let report: Value = serde_json::from_str(&ended.stdout).expect(&ended.stderr);
        (ended.code, report["delays"].clone())
    }
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS, and searches seeds"]
fn a_failover_before_sentinels_info_names_that_request_and_no_delay() {
    let script = include_str!("../../../system/races/readiness.sh");
    let lab = RaceLab::new(&format!("set -- no_good_replica\n{script}"));
    let (code, answer) = lab.cause(&format!("--seed {}", lab.failing_seed()));

    let race = &answer["race"];
    assert_has(
        race["words"].as_str().unwrap(),
        &[
            "`SENTINEL FAILOVER m` got `-NOGOODSLAVE",
            "it got `+OK`",
            "the reply to `INFO`",
        ],
    );
    assert_eq!(code, 0);
    assert_eq!(answer["races_timer"], true);
    assert_eq!(answer["needed"], Value::Array(Vec::new()));

    let command = race["hold"]["command"].as_str().unwrap();
    assert_eq!(lab.shell(command).code, 0);
    let story = lab
        .shell(&command.replacen("rebound run", "rebound replay", 1))
        .stdout;
    let (_, after_hold) = story
        .split_once("has held its next request back for")
        .unwrap();
    assert_has(after_hold.lines().nth(1).unwrap(), &["SENTINEL FAILOVER m"]);
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_request_that_overtakes_the_held_one_is_the_event_and_hides_its_password() {
    let lab = RaceLab::new(&format!(
        r#"{ONE_SERVER}
        ask PING
        (sleep 0.001; valkey-cli -p 7001 ACL SETUSER app on '>hunter2' > /dev/null) &
        sleep 0.004
        ask 'ACL DELUSER app'
        [[ $reply == :1* ]]"#
    ));
    let (code, answer) = lab.cause(&format!("--seed {}", lab.failing_seed()));

    assert_eq!(answer["race"]["request"], "ACL DELUSER app", "{answer}");
    let event = answer["race"]["event"]["words"].as_str().unwrap();
    assert_has(event, &["read `ACL SETUSER app", "from `valkey-cli`"]);
    assert!(!answer.to_string().contains("hunter2"), "{answer}");
    assert_eq!(code, 0);
    assert_eq!(answer["races_timer"], false);
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_delay_that_has_the_same_effect_anywhere_is_not_named() {
    let lab = RaceLab::new(&format!(
        r#"{ONE_SERVER}
        start=${{EPOCHREALTIME/./}}
        for request in {{1..40}}; do ask PING; done
        (( ${{EPOCHREALTIME/./}} - start < 60000 ))"#
    ));

    // In other seeds, several short delays add up.
    for seed in 0..60 {
        let run = format!("--seed {seed}");
        if lab
            .shell(&format!("rebound run {run} -- bash test.sh"))
            .code
            == 0
        {
            continue;
        }

        let (code, answer) = lab.cause(&run);
        if answer["races_timer"] == true {
            assert_eq!(answer["needed"], Value::Array(Vec::new()));
            assert_eq!(code, 3);
            return;
        }
    }
    panic!("no seed shows the race against the timer");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_reply_that_the_test_ignores_is_not_named_although_holding_it_helps() {
    let lab = RaceLab::new(&format!(
        r#"{ONE_SERVER}
        ask PING
        ask 'SET ignored 1 PX 10'
        start=${{EPOCHREALTIME/./}}
        for request in {{1..40}}; do ask PING; done
        ask 'EXISTS ignored'
        ask 'ECHO last'
        (( ${{EPOCHREALTIME/./}} - start > 12000 ))"#
    ));

    let mut failures = 0;
    for seed in 0..8 {
        let run = format!("--seed {seed}");
        let ended = lab.shell(&format!("rebound run {run} -- bash test.sh"));
        if ended.code == 1 {
            let (_, answer) = lab.cause(&run);
            assert_eq!(answer["race"]["hold"], Value::Null, "{run}: {answer}");
            failures += 1;
        }
    }
    assert!(failures > 0);
}
