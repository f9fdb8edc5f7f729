//! `rebound test`, and the steps that wait for a program's request.

use serde_json::{Value, json};

use super::{ONE_READ, assert_in_order, lab_with, output, report};
use crate::sampling::one_in;
use crate::support::program::Lab;

const TEST: &str = "test --version 9.1 --duration 5s";
const CLIENT: &str = "python3 -S correct.py calls";

fn lab() -> Lab {
    let lab = lab_with(json!([]));
    lab.write(
        "correct.py",
        include_str!("../../../ground_truth/correct.py"),
    );
    lab.write("wire.py", include_str!("../../../ground_truth/wire.py"));
    lab
}

#[test]
#[ignore = "large: runs every failover"]
fn a_correct_client_survives_every_failover_in_every_mode() {
    for (mode, failovers) in one_in(
        4,
        [
            ("dns", 16),
            ("standalone", 15),
            ("sentinel", 19),
            ("cluster", 22),
        ],
    ) {
        let result = report(
            &lab(),
            &format!("{TEST} --mode {mode} --max-time 0 -- {CLIENT}"),
        );
        assert_eq!(result["verdict"], "clean", "{result}");
        let rows = result["programs"][0]["failovers"].as_array().unwrap();
        assert_eq!(rows.len(), failovers);
        for row in rows {
            let runs = row["runs"].as_u64().unwrap();
            let placements = row["placements"].as_u64().unwrap();
            match row["failover"].as_str().unwrap() {
                "slow-hand-over" => assert_eq!(runs, 2, "{row}"),
                // Each write loses its reply, but the reads do not. One comes only at the start.
                "lost-reply" => assert!(runs >= 3 && runs < placements, "{row}"),
                "closed-connection" => assert!(runs >= 2 && runs < placements, "{row}"),
                "crash" => assert!(runs >= 4, "{row}"),
                _ => assert_eq!(runs, 1, "{row}"),
            }
        }
    }
}

#[test]
fn an_error_that_the_program_overcame_gets_no_remedy() {
    let lab = Lab::empty();
    lab.write("late_auth.py", include_str!("late_auth.py"));
    let options = "--failover crash --max-time 0 --set requirepass=hunter2xyz";
    let text = output(
        &lab,
        &format!("{TEST} {options} -- python3 -S late_auth.py"),
        1,
    );
    assert_in_order(&text, &["FAILED"]);
    assert!(!text.contains("Give the client the password"), "{text}");
}

#[test]
#[ignore = "large: tests two programs, and then resumes, replays and keeps the failure"]
fn a_failure_names_its_request_and_its_commands_replay_and_keep_it() {
    let lab = lab();
    let programs = format!("--program 'good={CLIENT}' --program '<bad>={CLIENT} resends-writes'");
    let command = format!("{TEST} --failover lost-reply --max-time 0 {programs}");
    let text = output(
        &lab,
        &format!("{command} --junit j.xml --html p.html --summary s.md --resume all.json"),
        1,
    );
    assert_in_order(
        &text,
        &[
            "the model of 9.1",
            "failover good <bad> lost-reply ok",
            "FAILED: duplicate-write",
            "failed at: RPUSH {b}journal (duplicate-write); EVALSHA {b}list-*",
        ],
    );
    for file in ["j.xml", "p.html", "s.md"] {
        assert_in_order(
            &lab.read(file),
            &["&lt;bad&gt;", "duplicate-write", "rebound replay"],
        );
    }
    let result = report(&lab, &format!("{command} --resume all.json"));
    let failure = &result["programs"][1]["failovers"][0]["failures"][0];
    let printed = |field: &str| {
        failure[field]
            .as_str()
            .unwrap()
            .strip_prefix("rebound ")
            .unwrap()
    };
    assert_in_order(&output(&lab, printed("replay"), 1), &["reset"]);
    assert_in_order(&output(&lab, printed("keep"), 0), &["1 passed"]);
    assert_in_order(
        &lab.read("rebound-test/regressions.json"),
        &["lost-reply", "duplicate-write"],
    );
    assert_in_order(
        &output(&lab, &format!("{command} --seed 2 --resume all.json"), 2),
        &["--seed 1", "--seed 2"],
    );
}

#[test]
#[ignore = "slow: takes over five seconds"]
fn merged_shards_equal_one_test() {
    let lab = lab();
    let command = |options: &str| {
        format!("{TEST} s.json --failover lost-reply {options} -- {CLIENT} resends-writes")
    };
    for shard in 1..=2 {
        report(
            &lab,
            &command(&format!("--shard {shard}/2 --resume {shard}.json --jobs 1")),
        );
    }
    assert_eq!(
        report(&lab, "merge 2.json 1.json"),
        report(&lab, &command("--max-time 1h"))
    );
}

#[test]
fn a_limit_fails_a_program_that_is_not_at_fault() {
    let command = |limits| format!("{TEST} --failover crash --max-time 0 {limits} -- {CLIENT}");
    output(
        &lab(),
        &command("--max-outage 9s --max-failed-calls 99 --max-lost-writes 0"),
        0,
    );
    let text = output(&lab(), &command("--max-outage 1s --max-failed-calls 1"), 1);
    assert_in_order(
        &text,
        &["the limit is 1s", "failed calls", "the limit is 1."],
    );
}

#[test]
fn an_outage_without_an_end_cannot_meet_a_limit() {
    let lab = lab();
    // The program ends during the failover, so the run never shows a recovery.
    lab.write(
        "app.sh",
        &format!(
            "{ONE_READ}; for n in 1 2 3; do echo SET k$n v >&3; read -t 2 <&3 || exit 0; sleep 0.1; done"
        ),
    );
    let command = format!("{TEST} --failover planned --max-time 0 --max-outage 1h -- bash app.sh");
    assert_in_order(&output(&lab, &command, 3), &["the limit may be exceeded"]);
}

#[test]
fn a_short_suite_may_end_after_a_fault_but_a_service_may_not() {
    let lab = lab();
    for (requests, code, result) in [(3, 0, ": ok"), (50, 1, "FAILED: stopped-early")] {
        // A read that times out is a pause that starts no process.
        let round = "echo SET k$n v >&3; read <&3 || exit 0; read -t 0.1 <&3 || true";
        lab.write(
            "app.sh",
            &format!("{ONE_READ}; for n in {{1..{requests}}}; do {round}; done"),
        );
        assert_in_order(
            &output(
                &lab,
                &format!("{TEST} --failover lost-reply --max-time 0 -- bash app.sh"),
                code,
            ),
            &[result],
        );
    }
}

#[test]
fn a_test_that_cannot_start_says_what_to_change() {
    let lab = lab();
    lab.write("read.sh", ONE_READ);
    for (arguments, code, advice) in [
        ("", 2, "after --"),
        ("--mode sentinel -- true", 4, "REBOUND_SENTINELS"),
        ("-- sh -c 'echo no config; exit 3'", 2, "no config"),
        (
            "-- bash -c ': > /dev/tcp/127.0.0.1/5432'",
            2,
            "start another service",
        ),
        ("--failover retired-node -- true", 2, "expected planned"),
        ("--max-failed-calls 0 -- bash read.sh", 2, "REBOUND_CALLS"),
    ] {
        assert_in_order(
            &output(&lab, &format!("{TEST} {arguments}"), code),
            &[advice],
        );
    }
}

#[test]
fn a_step_meets_its_stage_of_a_request_at_that_requests_node() {
    let lab = lab();
    // The key is in the last shard. The program prints its reply and then the counter.
    lab.write(
        "app.py",
        "from wire import *\nimport time\n\
        node = parse_address(os.environ['REBOUND_NODES'].split(',')[2])\n\
        db = Connection(node); db.call('INCR', '{a}other')\n\
        try: reply = db.call('INCR', '{a}n:7')\n\
        except OSError: reply = 'error'\n\
        time.sleep(1); print(reply, Connection(node).call('GET', '{a}n:7'))",
    );
    for (stage, printed) in [
        ("before-execution", "error None"),
        ("before-reply", "error 1"),
        ("after-reply", "1 1"),
    ] {
        let scenario = json!({"name": "s", "cluster": {"shards": 3, "replicas": 0}, "timeline": [
            {"when": {"request": "incr {a}n:*", "stage": stage}, "do": {"reset": {"from": "clients", "to": "request/node"}}},
            {"then": true, "do": {"command": {"node": "request/primary", "run": ["CLUSTER SETSLOT request/slot STABLE"]}}},
        ], "clients": [{"name": "app"}]});
        lab.write("s.json", &scenario.to_string());
        let run: Value = report(&lab, "run s.json --verify -- python3 -S app.py");
        assert_eq!(
            run["programs"][0]["executions"][0]["output_tail"],
            json!([printed])
        );
        assert_eq!(
            run["steps"][1]["action"],
            "CLUSTER SETSLOT 15495 STABLE on shard-2-0"
        );
    }
    assert_eq!(
        report(&lab, "run s.json")["steps"][0]["outcome"],
        "never-triggered"
    );
}

#[test]
fn shared_memory_behaves_as_on_linux() {
    let lab = Lab::empty();
    lab.write("shm.py", "import ctypes, os, struct\n\
        c = ctypes.CDLL(None, use_errno=True); c.shmat.restype = ctypes.c_void_p\n\
        key = 0x5eb00000 + os.getpid(); one = c.shmget(key, 56, 0o3600); at = c.shmat(one, None, 0)\n\
        seen = [c.shmget(key, 56, 0o3600), ctypes.get_errno(), c.shmget(key, 57, 0), ctypes.get_errno()]\n\
        if os.fork() == 0: ctypes.memmove(c.shmat(c.shmget(key, 0, 0), None, 0), b'hello', 5); os._exit(0)\n\
        os.wait(); state = ctypes.create_string_buffer(112); c.shmctl(one, 0, None); c.shmctl(one, 2, state)\n\
        seen += [c.shmat(one, ctypes.c_void_p(at), 0), ctypes.get_errno()]; view = ctypes.c_void_p(c.shmat(one, None, 0o10000))\n\
        seen += [c.mprotect(view, 56, 3), ctypes.get_errno(), c.shmdt(view)]\n\
        print(seen, struct.unpack('20xH26xQ32xQ16x', state), ctypes.string_at(at), c.shmget(key, 0, 0), c.shmdt(ctypes.c_void_p(at)), c.shmctl(one, 2, state))");
    let on_linux = lab.shell("python3 -S shm.py").stdout;
    assert_in_order(&on_linux, &["hello"]);
    let run = report(&lab, "run -- python3 -S shm.py");
    assert_eq!(
        run["programs"][0]["executions"][0]["output_tail"],
        json!([on_linux.trim()])
    );
}

/// It drops its orders for good after one error, and goes on with its heartbeat.
const DROPS_ORDERS: &str = r#"
import os, socket, time
end, number, takes_orders = time.monotonic() + float(os.environ["REBOUND_SECONDS"]), 0, True
while time.monotonic() < end:
    number += 1
    try:
        with socket.create_connection(("localhost", 6379), 1) as link:
            for key in [b"order", b"beat"] if takes_orders else [b"beat"]:
                link.sendall(b"SET %s:%d v\r\n" % (key, number))
                if not link.recv(99):
                    raise OSError
    except OSError:
        takes_orders = False
    time.sleep(0.3)
"#;

#[test]
fn a_regular_request_that_never_resumes_is_an_outage_to_the_end() {
    let lab = lab();
    lab.write("app.py", DROPS_ORDERS);
    let options = "--failover crash --max-time 0 --max-outage 1h --accept crash:stopped-early";

    let text = output(&lab, &format!("{TEST} {options} -- python3 -S app.py"), 1);
    assert_in_order(&text, &["to the end", "FAILED: --max-outage"]);
}
