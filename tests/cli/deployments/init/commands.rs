//! The commands and URLs through which `init` asks servers. Scripts stand in for all programs.

use super::{init, refusal};
use crate::sampling::each_in_ci;
use crate::support::program::Lab;

/// Returns a folder with a `valkey-cli` that logs its arguments and answers as a lone primary.
fn lab() -> Lab {
    let lab = Lab::empty();
    lab.write(
        "valkey-cli",
        r#"#!/bin/sh
echo "$*" >> asked
case "$*" in
*down*) echo "Could not connect with option -p: $*" >&2 ;;
*INFO) printf 'valkey_version:9.1.0\nrole:master\nconnected_slaves:0\n' ;;
*'CONFIG GET *') printf '1) "repl-timeout"\n2) "7"\n' ;;
*CONFIG*) echo '(empty array)' ;;
*LIST) echo 'id=3 addr=a:1 flags=N cmd=set lib-name=redis-py' ;;
esac"#,
    );
    assert_eq!(lab.shell("chmod +x valkey-cli").code, 0);
    lab
}

fn assert_complete(lab: &Lab, command: &str) {
    let scenario = &init(lab, &format!("--cli '{command}'"))["scenario"];
    assert_eq!(scenario["config"]["repl-timeout"], "7s", "{command}");
    assert!(scenario["unknowns"].is_null(), "{command}: {scenario}");
}

#[test]
fn a_reply_that_arrives_after_the_exit_is_read() {
    let lab = lab();
    let script = r#"(while kill -0 $$; do sleep 0.2; done; ./valkey-cli "$@") &"#;
    lab.write("late", script);
    assert_complete(&lab, "sh late");
}

#[test]
fn a_tunnel_may_keep_the_pipes_open() {
    let lab = lab();
    let script =
        r#"[ -e asked ] || { while [ -e tunnel ]; do sleep 1; done & }; ./valkey-cli "$@""#;
    lab.write("tunnel", script);
    assert_complete(&lab, "sh tunnel");
}

#[test]
fn a_reply_does_not_count_if_its_command_fails() {
    let lab = lab();
    let script =
        r#"./valkey-cli "$@"; echo 'Connection to db closed by remote host.' >&2; exit 255"#;
    lab.write("dropped", script);
    assert!(refusal(&lab, "--cli 'sh dropped'").contains("closed by remote host"));
}

#[test]
fn an_endless_output_is_refused() {
    let lab = lab();
    for script in each_in_ci(3, ["yes", "yes >&2", "cat /dev/zero"]) {
        lab.write("endless", script);
        assert!(refusal(&lab, "--cli 'sh endless'").contains("more than 64 MiB"));
    }
}

/// Runs Rebound with the folder's `valkey-cli`, and returns its exit code and all that it prints.
fn run(lab: &Lab, arguments: &str) -> (i32, String) {
    let ended = lab.shell(&format!("PATH=$PWD:$PATH rebound {arguments} 2>&1"));
    (ended.code, ended.stdout)
}

#[test]
fn no_mistake_repeats_a_password() {
    let lab = lab();
    for (arguments, expected) in each_in_ci(
        3,
        [
            ("init redis+sentinel://:canary@down", "Could not connect"),
            ("init VALKEY://app:canary@down", "Could not connect"),
            ("init redis://:p@canary:w/rd@down", "%40"),
            ("init redis://app:canary", "HOST:PORT"),
            ("init 'redis://down/?password=a@canary'", "%40"),
            ("init reddis://:canary@down", "begins with"),
            ("init redis:/canary@down", "cannot read"),
            ("init app:canary@down", "cannot read"),
            ("init --cli valkey-cli-acanary", "cannot run"),
            ("init down:6379:canary", "cannot read"),
            ("sweep redis://:canary@down --annotations", "::error"),
            ("init down:6379,password=canary", "cannot read"),
            ("init 'valkey-cli -a canary'", "after --cli"),
            ("init -- redis-cli canary", "after --cli"),
            ("init --cli 'valkey-cli -u redis://p@canary@down'", "%40"),
            ("init --cli 'valkey-cli -h down -acanary'", "-h down"),
            ("init --cli 'valkey-cli -h down -pcanary'", "-h down"),
            ("init --cli 'valkey-cli -h down --pas canary'", "--pas ***"),
            (
                "init --cli 'valkey-cli -h down -a p@ss'",
                "option -p: -h down -a *** ",
            ),
            ("init --passcanary", "--pass***"),
            ("init --cli '--pass canary'", "unexpected argument"),
            (
                "init --drill \"x -a 'a canary\" --color always",
                "invalid value",
            ),
            ("redis://:canary@down", "redis://:***@down"),
            ("run 'redis://:a\"\ncanary@down'", "***"),
        ],
    ) {
        let (code, text) = run(&lab, arguments);
        assert!(
            code == 2 && text.contains(expected) && !text.contains("canary"),
            "{arguments}: {text}"
        );
    }
}

#[test]
fn a_url_leads_to_its_first_host_that_answers() {
    let lab = lab();
    for (url, passed) in [
        (
            "redis+sentinel://:a:b@down,s/shop/0",
            "redis://a%3Ab@s:26379",
        ),
        ("Rediss-Sentinel://pw@[::1]:5/0#shop", "rediss://pw@[::1]:5"),
        ("VALKEY://app:a/b@db?protocol=3", "redis://app:a/b@db"),
    ] {
        let (_, text) = run(&lab, &format!("init --no-variations '{url}'"));
        let request = format!("-u {passed} --no-raw CLIENT LIST");
        assert!(lab.read("asked").contains(&request), "{url}: {text}");
    }
}

#[test]
fn replies_survive_terminals_and_remote_shells() {
    let lab = lab();
    lab.write(
        "terminal",
        r#"printf 'Welcome\r\nAUTH failed: ERR AUTH called without any password\r\n'
./valkey-cli "$@"; echo 'Connection to db closed.'"#,
    );
    assert_complete(&lab, "sh terminal");
    lab.write("ssh", r#"shift; sh -c "$*""#);
    assert_complete(&lab, "sh ssh jump sh ssh db ./valkey-cli");
    assert_complete(&lab, r#"sh ssh jump "sh ssh db ./valkey-cli""#);
}

#[test]
fn a_script_that_loses_words_gets_its_remedy() {
    let lab = lab();
    assert!(refusal(&lab, "--cli 'sh -c ./valkey-cli'").contains("\"$@\""));
    lab.write("unquoted", "./valkey-cli $*");
    let unknowns = init(&lab, "--cli 'sh unquoted'")["scenario"]["unknowns"].to_string();
    assert!(unknowns.contains("expanded the *"), "{unknowns}");
}

#[test]
fn other_servers_are_asked_at_their_own_address() {
    let lab = lab();
    let with_replica = lab
        .read("valkey-cli")
        .replace("connected_slaves:0", "slave0:ip=down,port=1");
    lab.write("valkey-cli", &with_replica);
    for command in ["./valkey-cli -s db.sock", r#"sh -c "./valkey-cli \"$@\"""#] {
        lab.write("asked", "");
        init(&lab, &format!("--cli '{command}'"));
        assert!(lab.read("asked").contains("\n-h down -p 1 "), "{command}");
    }
}
