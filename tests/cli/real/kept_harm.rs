//! `check` compares the harm of a program's kept seed with its entry.

use crate::support::program::Lab;

#[test]
#[cfg(target_os = "linux")]
fn a_programs_seed_fails_when_its_outage_grows_and_passes_with_less() {
    let client = r#"
        exec 3<> /dev/tcp/$REBOUND_HOST/$REBOUND_PORT
        for _ in {1..12}; do printf 'SET k v\r\n' >&3; read -r _ <&3; read -rt 0.1 _ <&3; done
        exit 0"#;
    let lab = Lab::empty();
    lab.write("client.sh", client);
    let check = |lasts: &str, options: &str| {
        let pause =
            format!("timeline: [{{at: 500ms, do: {{pause: {{node: a, lasts: {lasts}}}}}}}]");
        let start = "name: s\nnodes: [{name: a}]\nclients: [{name: app}]";
        lab.write("s.yaml", &format!("{start}\n{pause}\n"));
        lab.shell(&format!("rebound check s.yaml {options} -- bash client.sh"))
    };
    assert_eq!(check("700ms", "--keep --seed 1").code, 0);

    let longer = check("4s", "");
    assert_eq!(longer.code, 1, "{}", longer.stdout);
    assert!(
        longer
            .stdout
            .contains("Of 8 further runs, 8 rose too, and 0 fell.")
    );

    let shorter = check("150ms", "");
    assert_eq!(shorter.code, 0, "{}", shorter.stdout);
    assert!(shorter.stdout.contains("That is an improvement."));
}
