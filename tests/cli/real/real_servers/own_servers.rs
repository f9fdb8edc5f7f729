//! The servers that a test starts itself: their kept logs are whole, and their passwords are hidden.

use std::path::Path;

use super::{sampled_servers, server, servers};
use crate::support::program::Lab;

/// It crashes its server, prints that server's log, and deletes it.
const CRASH: &str = r#"
"$1" --port 24001 --bind 127.0.0.1 --save '' --enable-debug-command yes --logfile server.log $2 &
until { exec 3<> /dev/tcp/127.0.0.1/24001; } 2> /dev/null; do sleep 0.1; done
printf 'DEBUG %s\r\n' "$3" >&3
wait 2> /dev/null
cp server.log copy.log
rm server.log
exit 1"#;

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_kept_log_equals_the_file_that_the_server_wrote() {
    let cases = [("''", "ASSERT"), ("'--loglevel warning'", "SEGFAULT")];
    for server in sampled_servers() {
        for (options, crash) in cases {
            let lab = Lab::empty();
            lab.write("crash.sh", CRASH);
            let program = format!("bash crash.sh {} {options} {crash}", server.display());
            let ended = lab.shell(&format!("rebound run --keep-files kept -- {program}"));
            assert_eq!(ended.code, 1, "{}{}", ended.stdout, ended.stderr);

            let read = |path: &str| lab.shell(&format!("cat kept/*/programs/*/{path}")).stdout;
            let written = read("work/copy.log");
            assert!(written.contains("STACK TRACE"), "{program}: {written}");
            assert_eq!(read("servers/*-24001.log"), written, "{program}");

            let story = lab.shell(&format!("rebound replay --kind log --all -- {program}"));
            assert!(story.stdout.contains("STACK TRACE"), "{}", story.stdout);
        }
    }
}

/// Returns the story of `secret_settings.py` with a server.
fn story_of_settings(server: &Path) -> String {
    let lab = Lab::empty();
    lab.write("settings.py", include_str!("secret_settings.py"));
    let ended = lab.shell(&format!(
        "rebound replay --all -- python3 -S settings.py {}",
        server.display()
    ));
    assert_eq!(ended.code, 0, "{}{}", ended.stdout, ended.stderr);
    ended.stdout
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn a_replay_hides_the_arguments_that_the_server_hides_from_its_slow_log() {
    for server in servers() {
        let story = story_of_settings(&server);
        let cases_after = |prefix: &str| -> Vec<(&str, &str)> {
            let lines = story.lines().filter_map(|line| line.split_once(prefix));
            lines
                .filter_map(|(_, case)| case.split_once(": "))
                .collect()
        };
        let hidden = cases_after("the server hides number ");
        let shown = cases_after("the server shows number ");
        assert!(hidden.len() >= 9 && shown.len() >= 150, "{story}");

        let is_in_story = |number: &str| story.contains(&format!("canary{number}"));
        for (number, command) in hidden {
            assert!(!is_in_story(number), "{server:?} hides {command}");
        }
        for (number, command) in shown {
            // Older servers show the passphrases of their TLS keys.
            let is_passphrase = command.contains("-key-file-pass ");
            assert_ne!(is_in_story(number), is_passphrase, "{server:?}: {command}");
        }
    }
}

/// The `printf` of Bash sends the last command line by line.
const SENTINEL_PASSWORDS: &str = r#"
printf 'port 24026\nbind 127.0.0.1\nsentinel monitor shop 127.0.0.1 24027 1\n' > own.conf
"$1" own.conf --sentinel > /dev/null &
until { exec 3<> /dev/tcp/127.0.0.1/24026; } 2> /dev/null; do sleep 0.1; done
for command in 'SENTINEL CONFIG SET sentinel-pass example-secret' \
    'SENTINEL SET shop auth-pass example-secret' \
    '*2\r\n$4\r\nAUTH\r\n$14\r\nexample-secret'; do
    printf "$command\r\n" >&3
    read -r _ <&3
done
kill $!"#;

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_replay_hides_the_passwords_that_a_test_gives_its_sentinel() {
    let lab = Lab::empty();
    lab.write("test.sh", SENTINEL_PASSWORDS);
    let server = server("9.1.0");
    let command = format!("rebound replay --all -- bash test.sh {}", server.display());

    let story = lab.shell(&command).stdout;
    for shown in ["sentinel-pass …", "auth-pass …", "AUTH"] {
        assert!(story.contains(shown), "{shown}: {story}");
    }
    assert!(!story.contains("example-secret"), "{story}");
}
