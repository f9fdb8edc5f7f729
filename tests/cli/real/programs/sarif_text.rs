//! A program's output stays text in SARIF.

use super::output;
use crate::support::program::Lab;
use crate::support::validators::sarif;

const WRITER: &str = r#"
import os, socket, sys, time

end = time.time() + float(os.environ["REBOUND_SECONDS"])
while time.time() < end:
    try:
        with socket.create_connection(("localhost", 6379), 1) as server:
            server.sendall(f"SET key {time.time()}\r\n".encode())
            server.recv(100)
    except OSError:
        sys.exit("handlers[1](https://example.invalid) failed for order:{0}")
    time.sleep(0.2)
"#;

#[test]
fn a_programs_message_forms_no_link_and_no_placeholder() {
    let lab = Lab::empty();
    lab.write("writer.py", WRITER);
    let options = "--failover crash --extra-runs 0 --duration 5s --version 9.1 --sarif r.sarif";
    output(&lab, &format!("test {options} -- python3 -S writer.py"), 1);

    let results = sarif(&lab.read("r.sarif"));
    let message = results[0]["message"]["text"].as_str().unwrap();
    let escaped = r"handlers\[1\](https://example.invalid) failed for order:{{0}}";
    assert!(message.contains(escaped), "{message}");
}
