//! Programs that meet a slot's new owner, and scripts whose keys are on another node.

use super::{assert_in_order, output};
use crate::support::program::Lab;

/// Follows `ASK` only to the nodes of its slot map, as some libraries do.
const KNOWS_ONLY_OWNERS: &str = r#"
import os, socket, sys, time

def call(address, *lines):
    host, port = address.rsplit(":", 1)
    with socket.create_connection((host, int(port))) as connection:
        replies = connection.makefile()
        for line in lines:
            connection.sendall(line.encode() + b"\r\n")
            reply = replies.readline().strip()
        return reply

owners = os.environ["REBOUND_NODES"].split(",")[:3]
owner, end = owners[1], time.monotonic() + float(os.environ["REBOUND_SECONDS"])
while time.monotonic() < end:
    reply = call(owner, "SET user 1")
    if reply.startswith(("-ASK", "-MOVED")):
        target = reply.split()[-1]
        if target not in owners:
            sys.exit(f"unknown node {target}")
        call(target, "ASKING", "SET user 1")
        owner = target if reply.startswith("-MOVED") else owner
    time.sleep(0.1)
"#;

#[test]
fn a_program_that_knows_only_slot_owners_fails_in_a_scale_out() {
    let lab = Lab::empty();
    lab.write("client.py", KNOWS_ONLY_OWNERS);
    let arguments = "test --version 9.1 --mode cluster --max-time 0 --duration 5s \
                     --failover slot-migration,scale-out -- python3 -S client.py";
    assert_in_order(
        &output(&lab, arguments, 1),
        &["slot-migration 0.0s 0 ok", "scale-out", "unknown node"],
    );
}

/// The key is in the second shard.
const UNDECLARED_KEY: &str = r#"
import os, socket

for address in os.environ["REBOUND_NODES"].split(",")[:3]:
    host, port = address.rsplit(":", 1)
    with socket.create_connection((host, int(port))) as connection:
        connection.sendall(b"EVAL \"return redis.call('SET', 'counter', '1')\" 0\r\n")
        print(connection.recv(999).decode().strip()[:40])
"#;

#[test]
fn only_the_owner_serves_a_key_that_a_script_has_not_declared() {
    let lab = Lab::empty();
    lab.write("client.py", UNDECLARED_KEY);
    lab.write(
        "s.yaml",
        "{name: s, version: 8.0.1, cluster: {shards: 3, replicas: 0}, clients: [{name: app}]}",
    );

    let refusal = "-ERR Script attempted to access a non";
    let ended = lab.shell("rebound run s.yaml --no-advice -- python3 -S client.py");
    assert_in_order(&ended.stdout, &[refusal, "+OK", refusal]);
}
