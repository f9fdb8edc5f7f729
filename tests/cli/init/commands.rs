//! The commands and URLs through which `init` asks servers. Scripts stand in for all programs.

use super::{init, refusal};
use crate::program::Lab;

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
fn an_endless_output_is_refused() {
    let lab = lab();
    for script in ["yes", "yes >&2", "cat /dev/zero"] {
        lab.write("endless", script);
        assert!(refusal(&lab, "--cli 'sh endless'").contains("more than 64 MiB"));
    }
}
