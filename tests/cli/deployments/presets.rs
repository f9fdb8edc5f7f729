//! The statements of `drill` about client libraries and versions.

use crate::support::program::Lab;

#[test]
fn the_fix_of_a_plain_library_is_its_redirect_name() {
    let lab = Lab::light();
    lab.write("valkey.conf", "appendonly yes\n");
    let drill = "rebound drill valkey.conf --mode standalone --seeds 1 --clients 2 --no-variations \
                 --drill planned-failover --max-outage 5s";

    for library in ["valkey-go", "valkey-java"] {
        let with_option = format!("{library}-redirect");
        for command in [
            format!("{drill} --client "),
            "rebound run clean-failover --set library=".to_owned(),
        ] {
            let plain = lab.shell(&format!("{command}{library}"));
            assert_eq!(plain.code, 1, "{}", plain.stdout);
            assert!(plain.stdout.contains(&with_option), "{}", plain.stdout);

            let fixed = lab.shell(&format!("{command}{with_option}"));
            assert_eq!(fixed.code, 0, "{}", fixed.stdout);
        }
    }
}

#[test]
fn a_drill_says_that_the_tag_9_can_mean_9_2() {
    let lab = Lab::light();
    for (tag, has_notice) in [("9", true), ("9.1", false)] {
        let services = format!(
            "services:\n  a:\n    image: valkey/valkey:{tag}\n  b:\n    image: valkey/valkey:{tag}\n    \
             command: valkey-server --replicaof a 6379\n"
        );
        lab.write("compose.yaml", &services);
        let drill = lab.shell(
            "rebound drill compose.yaml --seeds 1 --jobs 1 --clients 2 --drill planned-failover \
             --verbose",
        );

        let text = drill
            .stdout
            .split_whitespace()
            .collect::<Vec<_>>()
            .join(" ");
        assert_eq!(text.contains("it can mean 9.2"), has_notice, "{text}");
    }
}
