//! The parts of the machine that a JVM needs. Common tools make the same calls, so that these tests
//! need no Java. `integrations/java/tests` repeats them with a JVM.

use crate::support::program::Lab;

const SIMULATE: &str = "rebound test --on-request --transparent --version 9.1 --";

#[test]
fn a_quarter_of_the_memory_that_java_sees_fits_the_limit() {
    let lab = Lab::empty();
    lab.shell("install -D $(command -v getconf) bin/java");
    let mebibytes = |limit: u64, program: &str| {
        let command = format!("REBOUND_PROGRAM_MEMORY={limit} {SIMULATE} {program} _PHYS_PAGES");
        lab.shell(&command).stdout.trim().parse::<u64>().unwrap() / 256
    };

    assert_eq!(mebibytes(1_024, "bin/java") / 4, 768);
    assert_eq!(mebibytes(4_096, "bin/java") / 4, 3_072);
    assert_eq!(mebibytes(1_024, "getconf"), 16_384);
}

#[test]
fn jars_have_their_real_time_once_an_own_archive_is_open() {
    let lab = Lab::empty();
    lab.write("lib/server/classes.jsa", "");
    lab.shell("touch -d @1700000000 app.jar app.jsa");

    let script = "cat lib/server/*; stat -c %Y app.jar; cat app.jsa; stat -c %Y app.jar";
    let ended = lab.shell(&format!("{SIMULATE} sh -c '{script}'"));

    assert_eq!(ended.stdout, "1577836800\n1700000000\n");
}

#[test]
fn java_finds_the_root_in_the_mount_table() {
    let ended = Lab::empty().shell(&format!(
        "install -D $(command -v bash) bin/java
         {SIMULATE} bin/java -c 'read _ point _ < /proc/mounts; echo $point'"
    ));

    assert_eq!(ended.stdout, "/\n", "{}", ended.stderr);
}

#[test]
fn the_attach_files_of_real_jvms_are_hidden() {
    let create = |prefix| {
        let file = tempfile::Builder::new().prefix(prefix).tempfile_in("/tmp");
        file.unwrap()
    };
    let files = [".java_pid", ".attach_pid", ".other"].map(create);
    let paths = files.each_ref().map(|file| file.path().to_str().unwrap());

    let ended = Lab::empty().shell(&format!("{SIMULATE} ls {}", paths.join(" ")));

    assert_eq!(ended.stdout.trim_end(), paths[2], "{}", ended.stderr);
}

#[test]
fn the_calls_of_nettys_resolver_answer_as_on_linux() {
    let lab = Lab::empty();
    lab.write("datagrams.py", include_str!("datagrams.py"));

    let plain = lab.shell("python3 -S datagrams.py");
    let simulated = lab.shell(&format!("{SIMULATE} python3 -S datagrams.py"));

    assert_eq!(plain.code, 0, "{}", plain.stderr);
    assert_eq!(simulated.stdout, plain.stdout, "{}", simulated.stderr);
}
