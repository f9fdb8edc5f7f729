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
