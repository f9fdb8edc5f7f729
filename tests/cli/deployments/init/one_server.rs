//! Healthy deployments in which one server at a time gets another value of each setting. A harmful
//! value must be named on the first screen, and a harmless one must add no risk.
//!
//! `tests/system/successors.py` confirms such verdicts on plain servers.

use std::collections::BTreeSet;

use rebound_sim::valkey::Config;
use rebound_trial::fitness::{DifferenceVerdict, KnownSetting, UnfitValue};
use serde_json::{Value, json};

use self::Harms::{Both, Neither, Primary, Replica};
use crate::sampling::{few_or_all, few_or_more};
use crate::support::program::Lab;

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
    ("maxclients-reserved 10", Both),
    ("databases 4", Replica),
    ("loadmodule /opt/rejson.so", Primary),
    ("min-replicas-to-write 3", Both),
    ("replica-read-only no", Both),
    ("replica-serve-stale-data no", Both),
    ("no-appendfsync-on-rewrite yes", Replica),
    ("stop-writes-on-bgsave-error no", Primary),
    ("maxmemory-clients 10%", Replica),
    ("client-output-buffer-limit pubsub 1mb 1mb 60", Replica),
    ("client-query-buffer-limit 2mb", Replica),
    ("proto-max-bulk-len 1mb", Replica),
    ("busy-reply-threshold 100", Replica),
    ("tls-port 6380", Primary),
    ("rename-command KEYS ''", Both),
    ("notify-keyspace-events Ex", Primary),
    ("extended-redis-compatibility yes", Both),
    ("import-mode yes", Both),
    ("locale-collate C", Both),
    ("hash-seed other", Both),
    ("replica-ignore-maxmemory no", Both),
    ("cluster-databases 4", Neither),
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
    ("timeout 300", Replica),
    ("tcp-keepalive 60", Neither),
    ("shutdown-timeout 20", Neither),
    ("shutdown-on-sigterm nosave", Neither),
];

/// The changes of a cluster of three shards, each with one replica.
const IN_CLUSTER: &[(&str, Harms)] = &[
    ("cluster-replica-no-failover yes", Both),
    ("appendonly no", Both),
    ("maxmemory 100mb", Replica),
    ("cluster-databases 4", Primary),
    ("databases 4", Neither),
    ("cluster-allow-pubsubshard-when-down no", Replica),
    ("cluster-preferred-endpoint-type hostname", Both),
    ("cluster-node-timeout 2500", Neither),
    ("replica-priority 0", Neither),
    ("cluster-manual-failover-timeout 6000", Neither),
    ("cluster-replica-validity-factor 20", Neither),
    ("cluster-allow-replica-migration no", Neither),
    ("cluster-migration-barrier 2", Neither),
    ("cluster-require-full-coverage no", Primary),
    ("cluster-allow-reads-when-down yes", Primary),
];

/// The changes that are harmful only if all servers have a further line.
const WITH_SHARED_LINE: [(&str, &str); 5] = [
    ("priority-subnets 10.0.0.0/8", "maxclients-reserved 10"),
    ("save ''", "appendonly no"),
    ("tls-auth-clients no", "tls-port 6380"),
    ("tls-auth-clients-user CN", "tls-port 6380"),
    ("min-replicas-max-lag 0", "min-replicas-to-write 1"),
];

/// The fields of the model's configuration that describe a machine, or that another line sets.
const WITHOUT_LINE: &str = "boot cluster-replica-no-failover-if-empty dataset-load persistence \
    primaryauth service-time snapshot-load snapshot-save turn-time value-size";

/// The lines of a terminal that a reader sees first.
const FIRST_SCREEN: usize = 24;

impl Harms {
    fn includes(self, server: usize) -> bool {
        match self {
            Neither => false,
            Primary => server == 0,
            Replica => server > 0,
            Both => true,
        }
    }
}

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

    /// The same with a file for each of three Sentinels.
    fn with_sentinels() -> Deployment {
        let mut deployment = Deployment::with_sentinel();
        for name in ["second.conf", "third.conf"] {
            deployment
                .files
                .push((name.to_owned(), SENTINEL.to_owned()));
        }
        deployment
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
        let common = "--drill crash,quick-restart --clients 1 --seeds 1 --jobs 1 --no-advice";
        self.run(index, line, &format!("drill {common} {options}"))
    }

    /// Returns the warnings of `init`, which simulates nothing. They include defects and unknowns.
    fn warnings(&self, index: usize, line: &str) -> String {
        let report = self.run(index, line, "init --drill crash --no-variations --json");
        super::warnings(&serde_json::from_str(&report).unwrap())
    }

    fn run(&self, index: usize, line: &str, arguments: &str) -> String {
        let lab = Lab::empty();
        let mut command = format!("PATH=${{PATH%%:*}} rebound {arguments}");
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
                let report = self.drill(index, line, "");
                if !has_verdict(&report, setting_of(line), harms.includes(index)) {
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
fn every_simulated_setting_is_changed() {
    let changes = WITH_SENTINEL.iter().chain(IN_CLUSTER);
    let mut known: BTreeSet<&str> = changes.map(|(line, _)| setting_of(line)).collect();
    known.extend(WITHOUT_LINE.split_whitespace());

    let defaults = json!(Config::default());
    let simulated = defaults.as_object().unwrap().keys().map(String::as_str);
    for name in simulated {
        assert!(known.contains(name), "add a change of {name}");
    }
}

#[test]
fn every_harmful_setting_is_a_defect_of_the_server_that_differs() {
    let mut reported = BTreeSet::new();
    for (deployment, changes) in [
        (Deployment::with_sentinel(), WITH_SENTINEL),
        (Deployment::cluster(), IN_CLUSTER),
    ] {
        for (line, harms) in changes {
            if let Some(index) = [1, 0].into_iter().find(|index| harms.includes(*index)) {
                let warnings = deployment.warnings(index, line);
                assert!(warnings.contains(setting_of(line)), "{line}: {warnings}");
                reported.insert(setting_of(line));
            }
        }
    }

    for (line, shared) in WITH_SHARED_LINE {
        let mut deployment = Deployment::with_sentinel();
        assert_eq!(deployment.warnings(1, line), "");
        for (_, text) in &mut deployment.files[..deployment.servers] {
            *text += &format!("{shared}\n");
        }
        assert!(
            deployment.warnings(1, line).contains(setting_of(line)),
            "{line}"
        );
        reported.insert(setting_of(line));
    }

    let mut deployment = Deployment::with_sentinel();
    for (index, commands) in ["+@all", "+@read", "+@all"].into_iter().enumerate() {
        deployment.files[index].1 += &format!("role writer ~* {commands}\n");
        deployment.files[index].1 += "user worker on >secret role=writer\n";
    }
    let warnings = deployment.warnings(1, "");
    assert!(warnings.contains("the ACL role writer"), "{warnings}");
    reported.insert("role");

    let name = "sentinel announce-hostnames";
    let warnings = Deployment::with_sentinels().warnings(4, &format!("{name} yes"));
    assert!(warnings.contains(name), "{warnings}");
    reported.insert(name);

    for setting in KnownSetting::all() {
        // One server that is never promoted harms nobody.
        if !matches!(setting.unfit(), None | Some(UnfitValue::Barred(_))) {
            assert!(
                reported.contains(setting.name),
                "add a change of {}",
                setting.name
            );
        }
    }
}

/// Returns a line for each setting with one of these verdicts, with another value than its default.
fn changes_with(verdicts: &[DifferenceVerdict]) -> Vec<String> {
    let settings = KnownSetting::all().iter();
    let settings = settings.filter(|setting| verdicts.contains(&setting.verdict));
    let change = |setting: &KnownSetting| {
        let is_per_primary = matches!(
            setting.name,
            "sentinel config-epoch" | "sentinel leader-epoch"
        );
        let value = match setting.default {
            "yes" => "no",
            "no" => "yes",
            "strict" => "relaxed",
            "ignore" => "panic",
            _ if is_per_primary => "main 7",
            _ => "7",
        };
        format!("{} {value}", setting.name.replace('*', "x"))
    };
    settings.map(change).collect()
}

#[test]
fn no_harmless_setting_of_one_server_adds_a_risk_or_an_unknown() {
    let changes = changes_with(&[DifferenceVerdict::Harmless, DifferenceVerdict::Individual]);
    let (of_sentinel, of_server): (Vec<_>, Vec<_>) = changes
        .into_iter()
        .partition(|line| line.starts_with("sentinel "));
    assert!(of_server.len() > 100 && !of_sentinel.is_empty());

    let deployment = Deployment::with_sentinels();
    for (index, lines) in [(0, &of_server), (1, &of_server), (4, &of_sentinel)] {
        assert_eq!(deployment.warnings(index, &lines.join("\n")), "");
    }
    let report = deployment.drill(1, &of_server.join("\n"), "");
    assert!(report.contains("found no risk"), "{report}");
}

#[test]
fn each_undecided_setting_of_one_server_is_an_unknown() {
    let changes = changes_with(&[DifferenceVerdict::Unknown]);
    let warnings = Deployment::with_sentinel().warnings(1, &changes.join("\n"));

    assert!(!changes.is_empty());
    for line in &changes {
        let unknown = format!("differ in `{}`", setting_of(line));
        assert!(warnings.contains(&unknown), "{line}: {warnings}");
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
