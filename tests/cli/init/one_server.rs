//! Healthy deployments in which one server at a time gets another value of each setting. A harmful
//! value must be named on the first screen, and a harmless one must add no risk.
//!
//! `tests/system/successors.py` confirms such verdicts on plain servers.

use std::collections::BTreeSet;

use rebound_sim::valkey::Config;
use rebound_trial::fitness::SUCCESSOR_SETTINGS;
use serde_json::{Value, json};

use self::Harms::{Both, Neither, Primary, Replica};
use crate::program::Lab;
use crate::sampling::{few_or_all, few_or_more};

/// The servers on which a value is harmful, by their role before any failover.
#[derive(Copy, Clone)]
enum Harms {
    Neither,
    Primary,
    Replica,
    Both,
}

const SERVER: &str = "protected-mode no\nappendonly yes\nmaxmemory 1gb\n\
    requirepass secret\nmasterauth secret\n";
const SENTINEL: &str = "sentinel monitor main 10.0.0.1 6379 2\n\
    sentinel down-after-milliseconds main 5000\nsentinel auth-pass main secret\n";

/// The changes of a primary and two replicas under Sentinel.
const WITH_SENTINEL: &[(&str, Harms)] = &[
    ("appendonly no", Both),
    ("maxmemory 100mb", Replica),
    ("replica-priority 0", Neither),
    ("maxmemory 2gb", Primary),
    ("masterauth ''", Both),
    ("appendfsync always", Primary),
    ("save ''", Neither),
    ("maxmemory-policy allkeys-lru", Both),
    ("requirepass other", Both),
    ("masteruser nobody", Both),
    ("user app on >other ~* +@all", Primary),
    ("maxclients 100", Replica),
    ("databases 4", Replica),
    ("loadmodule /opt/rejson.so", Primary),
    ("min-replicas-to-write 3", Both),
    ("replica-read-only no", Both),
    ("replica-serve-stale-data no", Both),
    ("replica-priority 10", Neither),
    ("hz 20", Neither),
    ("repl-ping-replica-period 5", Neither),
    ("repl-timeout 120", Neither),
    ("repl-diskless-sync-delay 0", Neither),
    ("repl-backlog-size 64mb", Neither),
    ("repl-diskless-sync no", Neither),
    ("repl-diskless-sync-max-replicas 1", Neither),
    ("repl-diskless-load swapdb", Neither),
    ("client-output-buffer-limit replica 1gb 256mb 60", Neither),
    ("min-replicas-max-lag 5", Neither),
    ("dual-channel-replication-enabled yes", Neither),
    ("timeout 300", Neither),
    ("tcp-keepalive 60", Neither),
    ("shutdown-timeout 20", Neither),
    ("shutdown-on-sigterm nosave", Neither),
];

/// The changes of a cluster of three shards, each with one replica.
const IN_CLUSTER: &[(&str, Harms)] = &[
    ("cluster-replica-no-failover yes", Both),
    ("appendonly no", Both),
    ("maxmemory 100mb", Replica),
    ("cluster-node-timeout 2500", Neither),
    ("replica-priority 0", Neither),
    ("cluster-manual-failover-timeout 6000", Neither),
    ("cluster-replica-validity-factor 20", Neither),
    ("cluster-allow-replica-migration no", Neither),
    ("cluster-migration-barrier 2", Neither),
    ("cluster-require-full-coverage no", Neither),
    ("cluster-allow-reads-when-down yes", Neither),
];

/// The fields of the model's configuration that describe a machine, or that another line sets.
const WITHOUT_LINE: &str = "boot cluster-replica-no-failover-if-empty dataset-load persistence \
    primaryauth service-time snapshot-load snapshot-save turn-time value-size";

/// The lines of a terminal that a reader sees first.
const FIRST_SCREEN: usize = 24;

/// The files of a deployment. Those of the servers that take turns come first, the primary's in front.
struct Deployment {
    files: Vec<(String, String)>,
    servers: usize,
}

impl Deployment {
    fn with_sentinel() -> Deployment {
        let replica = format!("{SERVER}replicaof 10.0.0.1 6379\n");
        let files = [
            ("primary.conf", SERVER),
            ("one.conf", &replica),
            ("two.conf", &replica),
            ("sentinel.conf", SENTINEL),
        ];
        Deployment {
            files: files
                .map(|(name, text)| (name.to_owned(), text.to_owned()))
                .into(),
            servers: 3,
        }
    }

    fn cluster() -> Deployment {
        let mut files = Vec::new();
        let mut table = String::new();
        for (shard, slots) in ["0-5000", "5001-10000", "10001-16383"].iter().enumerate() {
            let primary = 7000 + 2 * shard;
            let replica = primary + 1;
            table += &format!(
                "{primary:040} 10.0.{shard}.1:{primary}@1{primary} master - 0 0 1 connected {slots}\n\
                 {replica:040} 10.0.{shard}.2:{replica}@1{replica} slave {primary:040} 0 0 1 connected\n"
            );
            for port in [primary, replica] {
                let text = format!(
                    "{SERVER}port {port}\ncluster-enabled yes\ncluster-node-timeout 2000\n"
                );
                files.push((format!("{port}.conf"), text));
            }
        }

        // The changed shard is not the first, which a drill of equal shards strikes.
        files.rotate_left(2);
        files.push(("nodes".to_owned(), table));
        Deployment { files, servers: 2 }
    }

    /// Runs `drill` with a further line in the file at `index`. No real server is in `PATH`.
    fn drill(&self, index: usize, line: &str, options: &str) -> String {
        let lab = Lab::empty();
        let mut command = format!(
            "PATH=${{PATH%%:*}} rebound drill --drill crash,quick-restart --clients 1 --seeds 1 \
             --jobs 1 --no-advice {options}"
        );
        for (own, (name, text)) in self.files.iter().enumerate() {
            let added = if own == index { line } else { "" };
            lab.write(name, &format!("{text}{added}\n"));
            command += &format!(" {name}");
        }

        let ended = lab.shell(&command);
        assert!(!ended.stdout.is_empty(), "{line}: {}", ended.stderr);
        ended.stdout
    }

    /// Returns the report of each change that gets a wrong verdict.
    fn wrong_verdicts(&self, changes: &[(&str, Harms)]) -> Vec<String> {
        let mut wrong = Vec::new();
        let step = few_or_all(few_or_more(changes.len(), 5), 1);
        for (line, harms) in changes.iter().step_by(step) {
            for index in 0..self.servers {
                let is_harmful = match harms {
                    Neither => false,
                    Primary => index == 0,
                    Replica => index > 0,
                    Both => true,
                };

                let report = self.drill(index, line, "");
                if !has_verdict(&report, setting_of(line), is_harmful) {
                    wrong.push(format!("{line} in {}:\n{report}", self.files[index].0));
                }
            }
        }
        wrong
    }
}

fn setting_of(line: &str) -> &str {
    line.split(' ').next().unwrap()
}

fn has_verdict(report: &str, setting: &str, is_harmful: bool) -> bool {
    let screen: Vec<&str> = report.lines().take(FIRST_SCREEN).collect();
    let has_risk = screen.iter().any(|line| line.starts_with("1. "));
    if !is_harmful {
        return !has_risk;
    }

    // The risks end where the table begins. A long name can be broken at one of its hyphens.
    let risks = screen.iter().skip_while(|line| !line.starts_with("1. "));
    let risks = risks.take_while(|line| !line.is_empty());
    let text: String = risks.map(|line| line.trim()).collect();
    text.contains(setting)
}

#[test]
fn every_simulated_or_listed_setting_is_changed() {
    let changes = WITH_SENTINEL.iter().chain(IN_CLUSTER);
    let mut known: BTreeSet<&str> = changes.map(|(line, _)| setting_of(line)).collect();
    known.extend(WITHOUT_LINE.split_whitespace());

    let defaults = json!(Config::default());
    let simulated = defaults.as_object().unwrap().keys().map(String::as_str);
    let listed = SUCCESSOR_SETTINGS.iter().map(|setting| setting.name);
    for name in simulated.chain(listed) {
        assert!(known.contains(name), "add a change of {name}");
    }
}

#[test]
fn a_change_of_one_server_under_sentinel_gets_its_verdict() {
    let wrong = Deployment::with_sentinel().wrong_verdicts(WITH_SENTINEL);
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn a_change_of_one_node_of_a_cluster_gets_its_verdict() {
    let wrong = Deployment::cluster().wrong_verdicts(IN_CLUSTER);
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn only_a_server_that_differs_in_effect_adds_a_run() {
    let runs = |deployment: &Deployment, line: &str| {
        let report: Value = serde_json::from_str(&deployment.drill(1, line, "--json")).unwrap();
        report["drills"][0]["sample"]["runs"]
            .as_array()
            .unwrap()
            .len()
    };

    let deployment = Deployment::with_sentinel();
    for line in [
        "",
        "hz 10\nreplica-read-only yes\nslave-priority 50\ndir /other",
    ] {
        assert_eq!(runs(&deployment, line), 1, "{line}");
    }
    assert_eq!(runs(&deployment, "hz 20"), 2);
    assert_eq!(runs(&Deployment::cluster(), ""), 1);
}
