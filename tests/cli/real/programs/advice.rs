//! A program that fails `test` gets the whole recipe of its library, with the scorecard's evidence.

use super::{assert_in_order, output, report};
use crate::support::program::Lab;

const TEST: &str = "test --version 9.1 --max-time 0 --failover silent-host";

pub fn lab() -> Lab {
    let lab = Lab::empty();
    lab.write("patient.py", include_str!("patient.py"));
    lab
}

#[track_caller]
fn advice(settings: &str, exit_code: i32) -> String {
    output(
        &lab(),
        &format!("{TEST} -- python3 -S patient.py {settings}"),
        exit_code,
    )
}

#[test]
fn a_recipe_that_is_not_known_to_help_gives_way_to_a_statement() {
    let command = "test --version 9.1 --max-time 0 --failover frozen-primary \
                   -- python3 -S patient.py library=Lettuce version=7.0.0";
    let text = output(&lab(), command, 1);
    assert_in_order(
        &text,
        &[
            "The program runs Lettuce 7.0.0, and the scorecard tested",
            "--accept frozen-primary:no-recovery",
        ],
    );
    assert!(!text.contains("Options for"), "{text}");
}

#[test]
fn a_failure_gets_each_option_once_with_its_price_and_the_timeout_cures_it() {
    let text = advice("library=redis-py block=3", 1);
    assert_in_order(
        &text,
        &[
            "Options for redis-py",
            "[timeout] Price: A call",
            "\"socket_timeout\": 8,",
            "[connect] Price:",
            "[readonly] Price:",
            "[resend] Price:",
            "[dead-connection] Price:",
        ],
    );
    assert_eq!(text.matches("socket_timeout").count(), 1, "{text}");

    let cured = advice("library=redis-py block=3 read=8 connect=5", 0);
    assert!(cured.contains("the client adds"), "{cured}");
    assert!(!cured.contains("Options for"), "{cured}");
}

#[test]
fn a_recipe_without_a_comparable_run_is_only_stored() {
    let lab = lab();
    let program = "python3 -S patient.py library=redis-py block=0";
    let command = format!("{TEST} --verbose --summary s.md --junit j.xml -- {program}");
    for text in [
        output(&lab, &command, 1),
        lab.read("s.md"),
        lab.read("j.xml"),
    ] {
        assert!(text.contains("stuck-client"), "{text}");
        assert!(!text.contains("socket_timeout"), "{text}");
    }

    let result = report(&lab, &format!("{TEST} -- {program}"));
    let recipe = &result["programs"][0]["recipes"][0];
    assert!(recipe["helps"].is_null(), "{recipe}");
    assert_in_order(
        recipe["text"].as_str().unwrap(),
        &["\"socket_timeout\": None", "TCP_KEEPIDLE"],
    );
}

#[test]
fn the_settings_that_the_traffic_shows_are_marked() {
    let text = advice("library=redis-py keepalive=yes", 1);
    assert_in_order(&text, &["[timeout]", "[dead-connection, seems to be set]"]);

    let program = "python3 -S patient.py library=redis-py read=5";
    let result = report(&lab(), &format!("{TEST} --max-outage 3s -- {program}"));
    let options = &result["programs"][0]["recipes"][0]["options"];
    assert_eq!(options[0]["purpose"], "timeout");
    assert_eq!(options[0]["seems_set"], true);
    assert_eq!(options[1]["seems_set"], false);
}

#[test]
fn an_option_that_the_version_lacks_is_left_out_with_the_reason() {
    let text = advice("library=ioredis version=5.3.2", 1);
    assert_in_order(
        &text,
        &[
            "The whole recipe needs ioredis",
            "5.3.2",
            "the recipe fixes silent-host",
            "keepAlive",
        ],
    );
    assert!(!text.contains("socketTimeout"), "{text}");
}

#[test]
fn a_framework_gets_its_own_settings_and_a_timeout_above_its_longest_block() {
    let text = advice("library=ioredis queue=bull:mail:marker block=1", 1);
    assert_in_order(&text, &["Options for BullMQ", "socketTimeout: 15 * 1000"]);
    assert!(!text.contains("Options for ioredis"), "{text}");
}

#[test]
fn a_failure_that_the_recipe_keeps_is_a_fault_of_the_library() {
    let command = "test --verbose --version 9.1 --max-time 0 --failover frozen-primary \
                   -- python3 -S patient.py library=Lettuce version=7.0.0";
    let text = output(&lab(), command, 1);
    assert_in_order(
        &text,
        &[
            "a fault of Lettuce itself, also in 7.9.0",
            "No option makes Lettuce leave a frozen server",
        ],
    );
}

#[test]
fn a_repeated_write_gets_the_recipe() {
    let command = "test --version 9.1 --max-time 0 --failover closed-connection \
                   -- python3 -S patient.py library=redis-py resend=eof";
    assert_in_order(
        &output(&lab(), command, 1),
        &["the recipe fixes closed-connection", "[resend]"],
    );
}

#[test]
fn a_library_without_a_recipe_gets_no_guess() {
    let text = advice("library=fred", 1);
    assert_in_order(&text, &["waited for the unresponsive"]);
    assert!(
        !text.contains("Options for") && !text.contains("remedy"),
        "{text}"
    );
}

#[test]
fn a_worker_that_has_exited_is_not_blamed_on_its_library() {
    let lab = lab();
    let script = "python3 -S patient.py library=redis-py block=1 retries=1 &\n\
                  python3 -S patient.py library=redis-py read=5 connect=5\n";
    lab.write("app.sh", script);

    let command = "test --version 9.1 --max-time 0 --duration 5s --failover crash -- bash app.sh";
    let text = output(&lab, command, 1);
    assert_in_order(&text, &["A child process of the program", "exited"]);
}

#[test]
fn a_row_that_passes_or_is_accepted_gets_no_recipe() {
    let lab = lab();
    let options = "--failover lagging-replica --accept silent-host";
    let result = report(
        &lab,
        &format!("{TEST} {options} -- python3 -S patient.py library=redis-py"),
    );
    let program = &result["programs"][0];
    assert_eq!(result["verdict"], "clean");
    assert!(program["recipes"].is_null(), "{program}");

    let harm = &program["failovers"][1]["harms"][0];
    assert_eq!(harm["check"], "lost-write");
    assert!(harm["remedies"].is_null(), "{harm}");
}

#[test]
fn each_format_has_the_lines_of_the_recipes_file() {
    let lab = lab();
    let command = format!(
        "{TEST} --html p.html --summary s.md --junit j.xml -- python3 -S patient.py library=valkey-py block=2"
    );
    let result = report(&lab, &command);

    let file = include_str!("../../../../sim/jobs/recipes/recipes/valkey_py.py");
    let printed = result["programs"][0]["recipes"][0]["text"]
        .as_str()
        .unwrap();
    assert!(printed.lines().all(|line| file.contains(line)), "{printed}");

    for text in [
        printed,
        &lab.read("p.html"),
        &lab.read("s.md"),
        &lab.read("j.xml"),
    ] {
        assert!(text.contains("\ndef connect("), "{text}");
        assert!(!text.contains("def connect_cluster"), "{text}");
    }
}

#[test]
fn a_backoff_beyond_the_records_ttl_is_the_programs_delay() {
    let command = "test --version 9.1 --max-time 0 --platform elasticache --failover planned \
                   --verbose -- python3 -S patient.py backoff=11";

    let text = output(&lab(), command, 1);
    assert_in_order(
        &text,
        &[
            "resolved to an old address",
            "had sent no request of the affected kind",
        ],
    );
}

#[test]
fn an_option_in_the_programs_own_code_is_marked() {
    let lab = lab();
    let unused = r#"
READ_TIMEOUT_SECONDS = 5
OPTIONS = {"socket_timeout": READ_TIMEOUT_SECONDS}
"#;
    lab.write(
        "patient.py",
        &format!("{unused}{}", include_str!("patient.py")),
    );

    let command = format!("{TEST} -- python3 -S patient.py library=redis-py");
    let text = output(&lab, &command, 1);
    assert_in_order(&text, &["[timeout, seems to be set]", "[connect]"]);
}
