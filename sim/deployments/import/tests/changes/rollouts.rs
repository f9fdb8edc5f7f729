//! Several changes share one rollout, which suits the owner's platform and images.

use itertools::Itertools;
use rebound_advice::steps::Runbook;
use rebound_import::files::InitInputs;
use rebound_import::notes::ImportNotes;
use rebound_import::source::InputText;

use crate::{OwnerProject, deployment};

const AOF: &str = "append-only";
const TIMEOUT: &str = "failover-timeout";
const ROLES: &str = "saved-roles";
const RESYNC: &str = "immediate-resync";

fn text_of(runbooks: &[Runbook]) -> String {
    let mut steps = runbooks.iter().flat_map(|runbook| &runbook.steps);
    steps.join("\n")
}

fn with_file(image: &str) -> OwnerProject {
    let text = format!(
        "services:\n  db:\n    image: {image}\n    command: /data/v.conf\n    volumes: [\"./:/data\"]\n"
    );
    OwnerProject::new(&text).with_file("v.conf", "hz 10\n")
}

#[test]
fn steps_say_which_of_their_commands_the_nodes_have_renamed() {
    for (line, expected) in [
        ("CONFIG canary", Some("Send `CONFIG` to the nodes under")),
        ("config \"\"", Some("disables `CONFIG`")),
        ("CONFIG config", None),
        ("FLUSHALL \"\"", None),
    ] {
        let file = format!("rename-command {line}\n");
        let project = with_file("valkey/valkey:9.1").with_file("v.conf", &file);
        let runbooks = project.runbooks(&[AOF]);

        let mut preconditions = runbooks[0].preconditions.iter();
        let found = preconditions.find(|text| text.contains("rename-command"));
        assert_eq!(found.is_some(), expected.is_some(), "{line}: {found:?}");
        if let Some((found, expected)) = found.zip(expected) {
            assert!(found.contains(expected), "{found}");
        }
    }
}

#[test]
fn pods_restart_once_for_all_changes_and_their_sentinels_are_then_reset() {
    let project = OwnerProject::new(&deployment("sidecars.yaml"));
    let text = text_of(&project.combined(&[AOF, TIMEOUT, RESYNC]));

    let restarts = text.lines().filter(|step| step.contains("Stop it"));
    let targets = restarts.filter_map(|step| step.split(':').next());
    assert_eq!(
        targets.collect_vec(),
        ["On the configured primary", "On each replica in turn"]
    );
    assert!(text.rfind("Stop it") < text.find("SENTINEL RESET"));
    assert!(text.lines().last().unwrap().contains("CKQUORUM"));
}

#[test]
fn a_deployment_gets_a_strategy_of_one_pod_at_a_time_until_its_rollout_ends() {
    let project = OwnerProject::new(&deployment("recreate.yaml"));
    let text = text_of(&project.combined(&[TIMEOUT]));

    let positions = [
        "rollout pause",
        "{maxSurge: 0, maxUnavailable: 1}",
        "Stop it",
        "rollout status",
        "Restore the former `strategy`",
    ]
    .map(|part| text.find(part).expect(part));
    assert!(positions.is_sorted(), "{text}");
}

#[test]
fn a_workload_that_no_steps_replace_one_by_one_gets_no_restart() {
    let unmanaged = deployment("recreate.yaml")
        .replace("kind: Deployment", "kind: ReplicaSet")
        .replace("  strategy: {type: Recreate}\n", "");
    let scaled = "services:
  a: {image: 'valkey/valkey:9.1', volumes: ['a:/data']}
  b: {image: 'valkey/valkey:9.1', command: --replicaof a 6379, scale: 2, volumes: [/data]}
  s:
    image: valkey/valkey:9.1
    command: [sh, -c, 'echo sentinel monitor m a 6379 1 > s.conf; valkey-sentinel s.conf']
volumes: {a: {}}
";
    let unordered = deployment("sidecars.yaml").replace("kind: StatefulSet", "kind: Deployment");

    for (input, change, reason) in [
        (&*unmanaged, TIMEOUT, "that kind"),
        (scaled, RESYNC, "Compose replaces all"),
        (&*unordered, TIMEOUT, "the primary before the replicas"),
    ] {
        let runbooks = OwnerProject::new(input).combined(&[change]);
        let text = text_of(&runbooks);
        assert!(text.contains(reason), "{text}");
        assert!(!text.contains("Stop it"), "{text}");
        assert!(runbooks.last().unwrap().price.contains("unknown"));
    }
}

#[test]
fn separate_hosts_get_no_steps_for_the_move() {
    let loopback = "port 6380\nreplicaof 127.0.0.1 6379\n".to_owned();
    for input in [loopback, deployment("sidecars.yaml")] {
        let text = text_of(&OwnerProject::new(&input).combined(&["separate-hosts"]));
        assert!(text.contains("a different host"), "{text}");
        assert!(!text.contains("Stop it"), "{text}");
    }
}

#[test]
fn the_servers_are_compared_before_the_first_restart() {
    let project = OwnerProject::new(&deployment("sidecars.yaml"));
    let text = text_of(&project.combined(&[TIMEOUT]));

    let positions = ["`replica-priority` is `0`", "in its files", "Stop it"]
        .map(|part| text.find(part).expect(part));
    assert!(positions.is_sorted(), "{text}");
}

#[test]
fn the_priority_of_a_failback_is_restored_in_the_new_file_too() {
    let restored = "`CONFIG SET replica-priority <usual-priority>`. Run `CONFIG REWRITE`.";
    for file in ["roles-in-arguments.yaml", "redis-8.yaml"] {
        let project = OwnerProject::new(&deployment(file));
        for runbooks in [project.runbooks(&[ROLES]), project.combined(&[ROLES])] {
            let text = text_of(&runbooks);
            assert!(text.contains(restored), "{text}");
        }
    }
}

#[test]
fn a_file_gets_no_diff_after_an_edit_by_hand() {
    let project = OwnerProject::new(&deployment("redis-8.yaml"));
    let has_diffs = |changes| {
        let runbooks = project.runbooks(changes);
        runbooks.iter().map(|own| own.diff.is_some()).collect_vec()
    };

    assert_eq!(has_diffs(&[RESYNC, ROLES]), [true, false]);
    assert_eq!(has_diffs(&[ROLES, RESYNC]), [false, false]);
}

#[test]
fn the_modules_of_an_image_get_a_warning_and_no_rewrite() {
    for (image, rewrites) in [
        ("redis:7.4", true),
        ("valkey/valkey:9.1", true),
        ("redis:8.8", false),
        ("redis:alpine", false),
        ("valkey/valkey-bundle:9.1", false),
    ] {
        let project = with_file(image);
        let text = text_of(&project.runbooks(&[AOF]));
        assert_eq!(text.contains("CONFIG REWRITE"), rewrites, "{image}");

        let mut notes = ImportNotes::default();
        let input = InputText::read(&project.0.path().join("the input")).unwrap();
        InitInputs::parse(vec![input], &mut notes);
        let warns = notes.warnings.join(" ").contains("--loadmodule");
        assert_eq!(warns, !rewrites, "{image}");
    }
}

#[test]
fn bitnami_gets_only_variables_that_its_image_reads() {
    let steps = |image: &str, change| {
        let text = format!(
            "services:\n  db:\n    image: bitnami/{image}\n    environment:\n      \
             ALLOW_EMPTY_PASSWORD: \"yes\"\n"
        );
        format!("{:?}", OwnerProject::new(&text).runbooks(&[change]))
    };
    let reboot = "reboot-down-after";

    assert!(steps("valkey-sentinel:8.1", reboot).contains("VALKEY_SENTINEL_PRIMARY_REBOOT_"));
    assert!(steps("redis-sentinel:7.2", reboot).contains("REDIS_SENTINEL_MASTER_REBOOT_"));
    assert!(steps("redis:7.2", RESYNC).contains("REDIS_EXTRA_FLAGS"));
    assert!(steps("redis-cluster:7.2", RESYNC).contains("overrides.conf"));
}
