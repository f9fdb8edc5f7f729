//! The error for a library that only stored files may still have.

use crate::support::removed_libraries::{REMOVED, SCENARIO, lab};

#[test]
fn the_error_for_a_removed_name_has_its_successor() {
    for name in REMOVED {
        let lab = lab("jedis");
        lab.write(
            "new.yaml",
            &format!("format: 2\n{}", SCENARIO.replace("LIBRARY", name)),
        );
        let successor = format!("is now called \"{}\"", name.replace("-plain", ""));

        for line in [
            "run new.yaml".to_owned(),
            format!("run s.yaml --set library={name}"),
            format!("run s.yaml --set app:library={{\"preset\":\"{name}\"}}"),
            format!("compare s.yaml --vary library=jedis,{name}"),
            format!("init --client {name}"),
            format!("libraries {name}"),
        ] {
            let ended = lab.run(&line.split(' ').collect::<Vec<_>>());
            assert_eq!(ended.code, 2, "{line}");
            assert!(
                ended.stderr.contains(&successor),
                "{line}: {}",
                ended.stderr
            );
        }
    }
}
