//! Trouble of the real machine is no finding, and a side file that cannot be saved changes no verdict.

use crate::all_parts::output_paths::without_privileges;
use crate::sampling::each_in_ci;
use crate::support::overwriting::lab;

/// Runs a program that writes 8 MB as its first argument says, and otherwise only writes keys.
const WRITER: &str = r#"
import mmap, os, socket, sys, time

data = b"x" * 8_000_000
if sys.argv[1] == "write":
    open("app.log", "ab").write(data)
elif sys.argv[1] == "ignore":
    try:
        os.write(os.open("app.log", os.O_WRONLY | os.O_CREAT), data)
    except OSError:
        pass
elif sys.argv[1] == "map":
    file = open("app.db", "w+b")
    file.truncate(len(data))
    mmap.mmap(file.fileno(), len(data))[:] = data
elif sys.argv[1] == "copy":
    open("large", "ab").close()

end = time.time() + float(os.environ["REBOUND_SECONDS"])
while time.time() < end:
    with socket.create_connection(("localhost", 6379), 1) as server:
        server.sendall(b"SET key 1\r\n")
        server.recv(100)
    time.sleep(0.2)
"#;

const TEST: &str = "test --failover crash --extra-runs 0 --duration 5s --version 9.1";

#[test]
fn a_limit_on_the_size_of_files_is_not_the_programs_fault() {
    let lab = lab();
    lab.write("writer.py", WRITER);
    for command in each_in_ci(2, ["run s.yaml", TEST]) {
        let limit = "trap '' XFSZ; ulimit -f 4096;";
        let ended = lab.shell(&format!(
            "{limit} rebound {command} -- python3 writer.py write"
        ));

        assert_eq!(ended.code, 2, "{}{}", ended.stdout, ended.stderr);
        assert!(ended.stderr.contains("set TMPDIR"), "{}", ended.stderr);
    }
}

#[test]
#[ignore = "needs a private mount namespace"]
fn a_full_temporary_directory_ends_the_command() {
    let lab = lab();
    lab.write("writer.py", WRITER);
    lab.write("large", &"x".repeat(8_000_000));
    lab.shell("mkdir small");

    let commands = ["run s.yaml", "sweep s.yaml --seeds 0..2", TEST];
    for (command, way) in itertools::iproduct!(commands, ["write", "ignore", "map", "copy"]) {
        let ended = lab.shell(&format!(
            "unshare -rm sh -c 'mount -t tmpfs -o size=512k tmpfs small && \
             TMPDIR=$PWD/small rebound {command} -- python3 writer.py {way}'"
        ));

        assert_eq!(ended.code, 2, "{way}: {}{}", ended.stdout, ended.stderr);
        assert!(
            ended.stderr.contains("set TMPDIR"),
            "{way}: {}",
            ended.stderr
        );
    }
}

#[test]
fn a_failing_test_keeps_its_verdict_in_a_read_only_folder() {
    let lab = lab();
    lab.write("writer.py", WRITER);

    let test = without_privileges(&format!("rebound {TEST} -- python3 writer.py keys"));
    let ended = lab.shell(&format!(
        "chmod 555 .; {test}; code=$?; chmod 755 .; exit $code"
    ));
    assert_eq!(ended.code, 1, "{}{}", ended.stdout, ended.stderr);
    assert!(
        ended.stderr.contains("warning: cannot create rebound-test"),
        "{}",
        ended.stderr
    );
}
