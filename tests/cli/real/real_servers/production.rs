//! A team's production settings on real servers: TLS, accounts, and Redis in place of Valkey.

use serde_json::{Value, json};

use super::server;
use crate::real::programs::{accounts, tls};
use crate::support::program::{Lab, binary};

fn on_valkey() -> String {
    format!("--server '{}'", server("9.1.0").display())
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn tls_reaches_real_nodes_and_sentinels() {
    tls::assert_handshakes_stall_at_a_frozen_node(&on_valkey());
    tls::assert_sessions_end_as_on_a_server(&on_valkey());
    tls::assert_same_results_as_without_tls(&on_valkey());
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn real_nodes_and_sentinels_have_accounts() {
    accounts::assert_passwords_work_and_stay_secret(&on_valkey());
    accounts::assert_rejections_name_their_setting(&on_valkey());
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_test_falls_back_to_redis_and_its_kept_seed_stays_there() {
    let lab = Lab::empty();
    lab.write(
        "hashes.sh",
        "for n in {1..8}; do exec 3<>/dev/tcp/db/6379 || exit 1; echo HSET cart $n 1 >&3; read -r <&3; \
         read -t 1 <&3; done; exit 0",
    );
    let install = |name: &str, program: &str| {
        let link = format!("mkdir -p bin && ln -s \"{program}\" bin/{name}");
        assert_eq!(lab.shell(&link).code, 0);
    };
    let run = |command: &str| lab.shell(&format!("PATH=$PWD/bin {command}"));
    install("rebound", binary());
    install("bash", "$(command -v bash)");

    let test = "rebound test --failover crash --max-time 0 --format json -- bash hashes.sh";
    let on_model = run(test);
    assert_eq!(on_model.code, 3, "{}", on_model.stderr);
    assert!(on_model.stderr.contains("conda"), "{}", on_model.stderr);

    install("redis-server", &server("7.0.15").to_string_lossy());
    let on_redis = run(test);
    let report: Value = serde_json::from_str(&on_redis.stdout).expect(&on_redis.stderr);
    assert_eq!(report["real_servers"], json!(true));
    let failure = &report["programs"][0]["failovers"][0]["failures"][0];
    run(failure["keep"].as_str().unwrap());

    // A `valkey-server` that cannot run shows whether `check` takes it.
    install("valkey-server", "$(command -v bash)");
    let checked = run("rebound check -- bash hashes.sh");
    assert!(
        checked.stdout.contains("1 passed"),
        "{}{}",
        checked.stdout,
        checked.stderr
    );
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_slot_migrates_with_a_password_that_no_scenario_has() {
    let lab = Lab::empty();
    lab.write(
        "client.py",
        include_str!("../../../system/settings_client.py"),
    );
    let ended = lab.shell(&format!(
        "rebound test --json {} --mode cluster --set requirepass=wallet-secret \
         --failover slot-migration --max-time 0 -- python3 -S client.py cluster",
        on_valkey()
    ));

    assert_eq!(ended.code, 0, "{}{}", ended.stdout, ended.stderr);
    assert!(ended.stdout.contains("reshard"), "{}", ended.stdout);
    assert!(!ended.stdout.contains("wallet-secret"));
}
