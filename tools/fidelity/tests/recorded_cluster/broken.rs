//! Synthetic cluster recordings, generated from the model with or without a broken rule and written
//! as Valkey logs. The sound ones must agree, and each broken rule must be detected.

use rebound_conform::agreement::{ComparedAspect, ModelAgreement};
use rebound_fidelity::cluster::{
    ClusterHistory, ClusterMilestoneKind, ClusterNodeEvent, compare_distributions,
    compare_histories, histories,
};
use rebound_fidelity::recording::RecordingFileLine;
use rebound_fidelity::{agreement_table, compare_recording, parse};
use rebound_sim::valkey::{
    Behaviour, ClusterRules, ElectionDelayRule, ElectionReset, HASH_SLOTS, VoteRefusal,
};

/// A comparison starts with this many model runs, so later seeds are new to it.
const COMPARED: u64 = 20;

/// A cluster's topology, as each node with its primary, and its actions, as recording lines.
struct ClusterScript {
    nodes: &'static [(&'static str, Option<&'static str>)],
    done: &'static [&'static str],
    lasts: u32,
}

const CRASH: ClusterScript = ClusterScript {
    nodes: &[
        ("A", None),
        ("C", None),
        ("D", None),
        ("B", Some("A")),
        ("G", Some("A")),
    ],
    done: &[r#"{"t":1000,"who":"lab","ev":"signal","node":"A","sig":"SIGKILL"}"#],
    lasts: 7_000,
};

const TWO_CRASHES: ClusterScript = ClusterScript {
    nodes: &[
        ("A", None),
        ("C", None),
        ("D", None),
        ("H", None),
        ("I", None),
        ("B", Some("A")),
        ("E", Some("C")),
    ],
    done: &[
        r#"{"t":1000,"who":"lab","ev":"signal","node":"A","sig":"SIGKILL"}"#,
        r#"{"t":1001,"who":"lab","ev":"signal","node":"C","sig":"SIGKILL"}"#,
    ],
    lasts: 7_000,
};

const TWICE: ClusterScript = ClusterScript {
    nodes: &[("A", None), ("C", None), ("D", None), ("B", Some("A"))],
    done: &[
        r#"{"t":900,"who":"bus*","ev":"px_delay","ms":10}"#,
        r#"{"t":1000,"who":"admin","ev":"tx","node":"B","cmd":"CLUSTER FAILOVER"}"#,
        r#"{"t":1030,"who":"admin","ev":"tx","node":"B","cmd":"CLUSTER FAILOVER FORCE"}"#,
    ],
    lasts: 7_000,
};

/// Returns a server's cluster node ID.
fn id(node: &str) -> String {
    format!("{:0<40}", node.to_lowercase())
}

/// Returns the initial slots of a shard's primary.
fn slots(script: &ClusterScript, node: &str) -> (u16, u16) {
    let primaries = script.nodes.iter().filter(|(_, primary)| primary.is_none());
    let primaries: Vec<&str> = primaries.map(|(name, _)| *name).collect();
    let (_, primary) = script
        .nodes
        .iter()
        .find(|(name, _)| *name == node)
        .expect("a node");
    let place = primaries
        .iter()
        .position(|name| *name == primary.unwrap_or(node));
    let (place, all) = (place.expect("a primary") as u16, primaries.len() as u16);
    let first = |place: u16| HASH_SLOTS / all * place;
    let last = if place + 1 == all {
        HASH_SLOTS
    } else {
        first(place + 1)
    };
    (first(place), last - 1)
}

/// Builds the recording of a script with these server lines.
fn recording(script: &ClusterScript, label: &str, told: &[String]) -> Vec<RecordingFileLine> {
    let mut text = format!(
        r#"{{"t":0,"who":"lab","ev":"meta","label":"{label}","version":"v={label}","scenario":"S0","variant":"made","n":1,"nt":2000}}"#
    );
    for (node, primary) in script.nodes {
        let primary = primary.map_or("null".to_owned(), |primary| format!("{primary:?}"));
        let slots = match &*primary {
            "null" => format!("{:?}", <[u16; 2]>::from(slots(script, node))),
            _ => "null".to_owned(),
        };
        text += &format!(
            "\n{{\"t\":1,\"who\":\"lab\",\"ev\":\"node\",\"node\":\"{node}\",\"id\":\"{}\",\"primary\":{primary},\"slots\":{slots}}}",
            id(node)
        );
    }
    text += "\n{\"t\":2,\"who\":\"lab\",\"ev\":\"paired\"}";
    let done = script.done.iter().map(|line| (*line).to_owned());
    let end = format!(
        r#"{{"t":{},"who":"lab","ev":"end","loop_maxlag_ms":1}}"#,
        1_000 + script.lasts
    );
    let mut lines: Vec<RecordingFileLine> = done
        .chain(told.iter().cloned())
        .chain([end])
        .map(|line| serde_json::from_str(&line).unwrap_or_else(|e| panic!("{line}: {e}")))
        .collect();
    lines.sort_by(|a, b| a.t.total_cmp(&b.t));
    for line in &lines {
        text += "\n";
        text += &serde_json::to_string(line).expect("a line");
    }
    parse(&text).expect("a recording")
}

/// Returns the log or poll lines that report a milestone.
fn told(script: &ClusterScript, milestone: &ClusterNodeEvent) -> Vec<String> {
    let ClusterNodeEvent { at, node, what } = milestone;
    let (t, who) = (1_000.0 + at, node.to_uppercase());
    let log = |line: String| format!(r#"{{"t":{t:.0},"who":"{who}","ev":"log","line":"{line}"}}"#);
    let seen = |peer: &str, flags: &str, slots: &str| {
        let peer = peer.to_uppercase();
        format!(
            r#"{{"t":{t:.0},"who":"{who}","ev":"nodes","d":{{"{peer}":["{flags}","-",1,"connected","{slots}"]}}}}"#
        )
    };
    let lines = match what {
        ClusterMilestoneKind::Suspects(peer) => return vec![seen(peer, "master,fail?", "")],
        ClusterMilestoneKind::TakesBack(peer) => return vec![seen(peer, "master", "")],
        ClusterMilestoneKind::Learns(peer) => {
            let (first, last) = slots(script, &peer.to_uppercase());
            return vec![seen(peer, "master", &format!("{first}-{last}"))];
        }
        ClusterMilestoneKind::Fails(peer) => vec![format!("Marking node {} () as failing (quorum reached).", id(peer))],
        ClusterMilestoneKind::Down => vec!["Cluster state changed: fail".to_owned()],
        ClusterMilestoneKind::Up => vec!["Cluster state changed: ok".to_owned()],
        ClusterMilestoneKind::Plans { delay, rank, primaries } => vec![format!(
            "Start of election delayed for {delay} milliseconds (rank #{rank}, primary rank #{primaries}, offset 99)."
        )],
        ClusterMilestoneKind::Moves => vec!["Replica rank updated to #0, added 0 milliseconds of delay.".to_owned()],
        ClusterMilestoneKind::Asks(epoch) => vec![format!(
            "Starting a failover election for epoch {epoch}, node config epoch is 1"
        )],
        ClusterMilestoneKind::Votes(to, epoch) => vec![format!("Failover auth granted to {} () for epoch {epoch}", id(to))],
        ClusterMilestoneKind::Refuses(to, VoteRefusal::OldSlots) => vec![format!(
            "Failover auth denied to {} (): slot 0 epoch (5) > reqConfigEpoch (1)",
            id(to)
        )],
        ClusterMilestoneKind::Refuses(to, why) => {
            assert_eq!(*why, VoteRefusal::VotedLately, "no other comes up here");
            vec![format!(
                "Failover auth denied to {} (): can't vote about this primary before 9 milliseconds",
                id(to)
            )]
        }
        ClusterMilestoneKind::Wins(epoch) => vec![format!("configEpoch set to {epoch} after successful failover")],
        ClusterMilestoneKind::TakesEpoch(epoch) => vec![format!("New configEpoch set to {epoch}")],
        ClusterMilestoneKind::GivesUp(ElectionReset::ManualFailover) => vec![
            "Failover election in progress for epoch 4, but received a new manual failover. Resetting the election.".to_owned(),
        ],
        ClusterMilestoneKind::GivesUp(_) => vec![
            "Failover election in progress for epoch 4, but received a claim from node x".to_owned(),
        ],
        ClusterMilestoneKind::Expires => vec!["Currently unable to failover: Failover attempt expired.".to_owned()],
        ClusterMilestoneKind::Accepts => vec!["Manual failover user request accepted (user request from 'id=1').".to_owned()],
        ClusterMilestoneKind::Pauses(by) => vec![format!("Manual failover requested by replica {} ().", id(by))],
        ClusterMilestoneKind::TimesOut => vec!["Manual failover timed out.".to_owned()],
        ClusterMilestoneKind::Promoted => vec!["Setting secondary replication ID to x, valid up to offset: 9.".to_owned()],
        ClusterMilestoneKind::Demoted => vec!["Before turning into a replica, using my own primary parameters".to_owned()],
        ClusterMilestoneKind::GoesOn => vec!["Successful partial resynchronization with primary.".to_owned()],
        ClusterMilestoneKind::StartsOver => vec!["Full resync from primary: x:0".to_owned()],
    };
    lines.into_iter().map(log).collect()
}

fn behaviour(name: &str) -> &'static Behaviour {
    Behaviour::named(name).expect("a behaviour")
}

fn broken(name: &str, rules: impl FnOnce(&mut ClusterRules)) -> &'static Behaviour {
    let mut broken = Behaviour { ..*behaviour(name) };
    rules(&mut broken.cluster);
    Box::leak(Box::new(broken))
}

/// Returns model runs under `version`, with seeds that a comparison does not start with.
fn runs(script: &ClusterScript, version: &'static Behaviour, count: u64) -> Vec<ClusterHistory> {
    let (_, mut model) = histories(&recording(script, "8.1.8", &[]), version, COMPARED + count)
        .expect("a script that can be carried out");
    model.split_off(COMPARED as usize)
}

/// Compares the recording of this history with the sound model of the version.
fn compared(script: &ClusterScript, servers: &ClusterHistory, name: &str) -> ModelAgreement {
    let mut told: Vec<String> = servers
        .milestones
        .iter()
        .flat_map(|m| told(script, m))
        .collect();
    for (node, reply) in &servers.replies {
        let node = node.to_uppercase();
        told.push(format!(
            r#"{{"t":1031,"who":"admin","ev":"rx","node":"{node}","reply":"{reply}"}}"#
        ));
    }
    let lines = recording(script, name, &told);
    compare_recording(&lines, behaviour(name)).expect("a recording")
}

#[test]
#[ignore = "slow: runs the model many times for each script"]
fn what_the_model_does_agrees_when_it_is_read_from_logs() {
    for (script, names) in [
        (&CRASH, ["8.0.1", "8.1", "9.0", "9.1"]),
        (&TWO_CRASHES, ["8.0.9", "8.1", "9.0", "9.1"]),
        (&TWICE, ["8.0.1", "8.0.9", "8.1", "9.1"]),
    ] {
        for name in names {
            let servers = &runs(script, behaviour(name), 1)[0];
            let agreement = compared(script, servers, name);
            assert!(agreement.agrees(), "{}", agreement_table(&agreement));
            assert!(agreement.compared() > 20, "{}", agreement_table(&agreement));
        }
    }
}

#[test]
#[ignore = "slow: runs the model many times for each broken rule"]
fn broken_rules_of_elections_are_detected() {
    let by_node_timeout = ElectionDelayRule::ByNodeTimeout {
        survives_zero: true,
    };
    let mutants = [
        (
            "the delay of another version",
            "8.1",
            &CRASH,
            broken("8.1", |r| r.election_delay = by_node_timeout),
        ),
        (
            "a manual failover lets the election go on",
            "8.0.9",
            &TWICE,
            broken("8.0.9", |r| r.manual_resets_election = false),
        ),
        (
            "votes are not rationed",
            "8.0.9",
            &TWICE,
            broken("8.0.9", |r| r.votes_are_rationed = false),
        ),
    ];
    for (what, name, script, rules) in mutants {
        // One run may look sound by chance.
        let runs = runs(script, rules, 5);
        let agreed = runs.iter().map(|run| compared(script, run, name));
        let agreed = agreed.take_while(ModelAgreement::agrees).count();
        assert!(agreed < 5, "{what} was not noticed");
    }
}

/// Compares a run of 8.1 after applying `change` to each milestone.
fn changed(change: impl Fn(&ClusterNodeEvent) -> Vec<ClusterNodeEvent>) -> ModelAgreement {
    let mut servers = runs(&CRASH, behaviour("8.1"), 1).remove(0);
    servers.milestones = servers.milestones.iter().flat_map(change).collect();
    compared(&CRASH, &servers, "8.1")
}

#[test]
fn a_replica_without_a_rank_is_detected() {
    let agreement = changed(|milestone| {
        let mut milestone = milestone.clone();
        if let ClusterMilestoneKind::Plans { rank, .. } = &mut milestone.what {
            *rank = 0;
        }
        vec![milestone]
    });
    assert!(!agreement.agrees(), "{}", agreement_table(&agreement));
}

#[test]
fn a_second_vote_in_an_election_is_detected() {
    let agreement = changed(|milestone| {
        let mut votes = vec![milestone.clone()];
        if let ClusterMilestoneKind::Votes(to, epoch) = &milestone.what {
            let other = if to == "b" { "g" } else { "b" };
            votes.push(ClusterNodeEvent {
                what: ClusterMilestoneKind::Votes(other.to_owned(), *epoch),
                ..milestone.clone()
            });
        }
        votes
    });
    assert!(!agreement.agrees(), "{}", agreement_table(&agreement));
}

/// A single run does not show this: one of two failed primaries may be detected late, and the best
/// replica may not know yet that it is the best.
#[test]
#[ignore = "slow: runs the model many times for each script"]
fn a_wrong_frequency_is_detected_by_several_recordings() {
    let without_rank = broken("8.1", |r| r.failed_primary_rank = false);
    let without_haste = broken("9.1", |r| r.best_replica_at_once = false);
    for (script, name, broken) in [
        (&TWO_CRASHES, "8.1", without_rank),
        (&CRASH, "9.1", without_haste),
    ] {
        let differ = |rules| {
            let servers = runs(script, rules, 20);
            let model = runs(script, behaviour(name), 60).split_off(20);
            let observed = compare_distributions(&servers, &model);
            observed.iter().any(ComparedAspect::differs)
        };
        assert!(!differ(behaviour(name)), "{name}");
        assert!(differ(broken), "{name}");
    }
}

#[test]
fn another_owner_in_the_end_is_a_difference() {
    let model = runs(&CRASH, behaviour("8.1"), 20);
    let mut other = model[3].clone();
    other
        .milestones
        .retain(|m| !matches!(&m.what, ClusterMilestoneKind::Learns(_)) || m.node != "c");
    let observed = compare_histories(&[other], &model);
    let differs = observed
        .iter()
        .filter(|o| o.differs())
        .map(|o| o.what.as_str());
    let differs: Vec<&str> = differs.collect();
    assert!(differs.contains(&"final slot owners"), "{differs:?}");
}
