//! The owner of a program's finding that one reply has decided.

use crate::support::deciding_facts::{assert_client_owns_loop, input};
use crate::support::program::Lab;

#[test]
#[cfg(target_os = "linux")]
fn so_does_a_program_that_resends_on_that_connection() {
    let script = r#"exec 3<>/dev/tcp/shard/6379
        for call in {1..20}; do
            for attempt in {1..10}; do
                echo "SET k $call" >&3; read reply <&3; [[ $reply = -MOVED* ]] || break
            done
            sleep 0.2
        done"#;
    let program = format!(
        "app=bash -c '{}{script}'",
        crate::real::programs::BUILTIN_SLEEP
    );
    let (_, report) = Lab::empty().json(&["run", &input("same-name"), "--program", &program]);
    assert_client_owns_loop(&report);
}
