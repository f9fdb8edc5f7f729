//! A failover test for Cargo's runner.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;

/// Sends an inline command on a new connection, and returns the first line of the reply.
fn send(address: &str, command: &str) -> String {
    let mut link = TcpStream::connect(address).unwrap();
    link.write_all(format!("{command}\r\n").as_bytes()).unwrap();
    BufReader::new(link).lines().next().unwrap().unwrap()
}

#[test]
fn the_counter_survives() {
    let rebound = std::env::var("REBOUND_CONTROL").expect("needs --on-request");
    assert_eq!(send("db:6379", "INCR visits"), ":1");
    assert_eq!(send(&rebound, "FAILOVER crash"), "+OK");
    assert_eq!(send(&rebound, "WAIT-RECOVERED"), "+OK");
    assert_eq!(send("db:6379", "INCR visits"), ":2");
    assert_eq!(send(&rebound, "RESET"), "+OK");
}
