//! The importers read the characters of a value as a server does.

use crate::support::program::Lab;

const SENTINEL: &[u8] = b"sentinel monitor prod 10.0.0.1 6379 2
sentinel down-after-milliseconds prod 2000
sentinel auth-pass prod madeup-7731
";

const SERVER: &str = "port 6379\nappendonly yes\nrequirepass madeup-7731\nmasterauth madeup-7731";

const MISMATCH: &str = "One process lacks access to another";
const MARK: &str = "begins with a byte order mark, and a server does not start";

/// Returns the output of a short drill of the first `given` files, without its line breaks.
fn drill(files: &[(&str, &[u8])], given: usize) -> String {
    let lab = Lab::empty();
    for (name, bytes) in files {
        std::fs::write(lab.path(name), bytes).expect("a writable folder");
    }

    let options = "drill --drill crash --seeds 1 --no-variations --clients 2 --no-advice";
    let names = files[..given].iter().map(|(name, _)| *name);
    let ended = lab.run(&options.split(' ').chain(names).collect::<Vec<_>>());
    assert_ne!(ended.code, 2, "{}", ended.stderr);
    ended
        .stdout
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ")
}

fn drill_with_sentinels(server: &[u8]) -> String {
    drill(&[("valkey.conf", server), ("sentinel.conf", SENTINEL)], 2)
}

#[test]
fn a_password_keeps_a_space_that_is_not_ascii() {
    assert!(!drill_with_sentinels(SERVER.as_bytes()).contains(MISMATCH));

    let reply = "port\n6379\nrequirepass\nmadeup-7731\nmasterauth\nmadeup-7731";
    for (text, space) in [(SERVER, '\u{a0}'), (SERVER, '\u{3000}'), (reply, '\u{a0}')] {
        let output = drill_with_sentinels(format!("{text}{space}\n").as_bytes());
        assert!(output.contains(MISMATCH), "{space:?}: {output}");
    }
}

#[test]
fn passwords_in_another_encoding_are_compared_as_bytes() {
    for (server, differs) in [
        (&b"requirepass caf\xe9\nmasterauth caf\xe9\n"[..], false),
        (b"requirepass caf\xe9\nmasterauth caf\xe8\n", true),
        (b"requirepass \"caf\\xe9\"\nmasterauth \"caf\\xe8\"\n", true),
    ] {
        let output = drill(&[("valkey.conf", server)], 1);
        assert_eq!(output.contains(MISMATCH), differs, "{output}");
    }
}

#[test]
fn only_a_file_that_a_server_reads_may_have_no_byte_order_mark() {
    for (text, is_read_by_server) in [
        (SERVER.to_owned(), true),
        (format!("# Cache\n{SERVER}"), true),
        ("1) \"appendonly\"\n2) \"yes\"\n".to_owned(), false),
    ] {
        let marked = format!("\u{feff}{text}");
        let output = drill(&[("valkey.conf", marked.as_bytes())], 1);
        assert_eq!(output.contains(MARK), is_read_by_server, "{output}");
    }
}

#[test]
fn a_mounted_file_with_a_byte_order_mark_gets_the_warning() {
    let compose = b"services:
  cache:
    image: valkey/valkey:8.0.1
    command: valkey-server /etc/valkey.conf
    volumes: ['./valkey.conf:/etc/valkey.conf']
";
    let marked = format!("\u{feff}{SERVER}");
    let files = [
        ("compose.yaml", &compose[..]),
        ("valkey.conf", marked.as_bytes()),
    ];
    let output = drill(&files, 1);
    assert!(output.contains(MARK), "{output}");
}
