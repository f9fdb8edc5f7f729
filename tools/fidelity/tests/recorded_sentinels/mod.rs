//! Comparison of the Sentinel recordings of `crate::folder` with the model of their version.

mod broken;
mod scripts;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Mutex;

use rebound_conform::agreement::ComparedAspect;
use rebound_fidelity::compare_recording;
use rebound_fidelity::recording::{RecordedEvent, RecordingFileLine};
use rebound_fidelity::sentinels::{
    ClientOutcomeHistory, LIBRARIES, SentinelHistory, SentinelMilestone, histories,
};
use rebound_sim::valkey::Behaviour;

use crate::folder::{self, all_agree, for_each, read};

/// Returns all recordings that have Sentinels.
fn recordings() -> Vec<PathBuf> {
    let mut files = folder::files();
    files.retain(|path| path.to_string_lossy().contains("S10-"));
    assert!(!files.is_empty(), "no recording has Sentinels");
    files
}

fn behaviour(recording: &[RecordingFileLine]) -> (&'static Behaviour, String) {
    let RecordedEvent::Meta { label, variant, .. } = &recording[0].event else {
        panic!("no meta");
    };
    let version = label.strip_prefix("redis-").unwrap_or(label);
    let behaviour = Behaviour::of_server(version).unwrap_or_else(|| panic!("no version {label}"));
    (behaviour, variant.clone())
}

/// The real and the modelled histories of a script.
type Both = (Vec<SentinelHistory>, Vec<SentinelHistory>);

#[test]
#[ignore = "slow: runs the model many times for each recording"]
fn recordings_of_a_folder_agree() {
    let files = recordings();
    all_agree(&files, |path| {
        let recording = read(path);
        let agreement = compare_recording(&recording, behaviour(&recording).0);
        Some(agreement.unwrap_or_else(|error| panic!("{path:?}: {error}")))
    });
}

/// Three recordings of each version detect the broken rules of their script.
#[test]
#[ignore = "slow: runs the model many times for each recording"]
fn recordings_detect_broken_rules() {
    let files = recordings();
    let recordings = files.iter().map(|path| {
        let recording = read(path);
        (behaviour(&recording).1, recording)
    });
    let recordings: Vec<_> = recordings.collect();
    let missed = broken::missed(&recordings, |recording| behaviour(recording).0);
    assert_eq!(missed, Vec::<&str>::new());
}

/// Prints the times of real Sentinels beside the model's, by script, and compares them as
/// distributions.
#[test]
#[ignore = "slow: runs the model many times for each recording"]
fn times_are_distributed_alike() {
    let files = recordings();
    let scripts: Mutex<BTreeMap<String, Both>> = Mutex::default();
    for_each(&files, |path| {
        let recording = read(path);
        let (version, variant) = behaviour(&recording);
        let (real, model) = histories(&recording, version, 0..20, |_| ())
            .unwrap_or_else(|error| panic!("{path:?}: {error}"));
        let mut scripts = scripts.lock().expect("sound");
        let both = scripts.entry(variant).or_default();
        both.0.push(real);
        both.1.extend(model);
    });
    let middle = |mut values: Vec<f64>| {
        values.sort_by(f64::total_cmp);
        let at = |nth: usize| values.get(nth).copied().unwrap_or(f64::NAN);
        let (least, most) = (at(0), at(values.len().wrapping_sub(1)));
        format!("{:.0} ({least:.0} to {most:.0})", at(values.len() / 2))
    };
    let mut differ = 0;
    for (script, (real, model)) in scripts.into_inner().expect("sound") {
        println!("{script}: {} recordings", real.len());
        for of in SentinelMilestone::ALL {
            let times = |runs: &[SentinelHistory]| -> Vec<f64> {
                runs.iter().filter_map(|run| run.time(of)).collect()
            };
            let (seen, shown) = (times(&real), times(&model));
            if seen.len() + shown.len() > 0 {
                println!(
                    "  {:13} {:2}/{:2} {:28} {:3}/{:3} {}",
                    of.name(),
                    seen.len(),
                    real.len(),
                    middle(seen),
                    shown.len(),
                    model.len(),
                    middle(shown)
                );
            }
        }
        for library in LIBRARIES {
            let of = |runs: &[SentinelHistory], what: fn(&ClientOutcomeHistory) -> Option<f64>| {
                let clients = runs.iter().filter_map(|run| run.clients.get(library));
                middle(clients.filter_map(what).collect())
            };
            let row = |name: &str, what| {
                println!(
                    "  {library:10} {name:6} {:30} {}",
                    of(&real, what),
                    of(&model, what)
                );
            };
            if real.iter().any(|run| run.clients.contains_key(library)) {
                row("back", |client| client.served_again(1_000.0));
                row("moved", ClientOutcomeHistory::moved);
                row("errors", |client| Some(client.errors as f64));
            }
        }
        let lost =
            |runs: &[SentinelHistory]| middle(runs.iter().map(SentinelHistory::lost).collect());
        println!(
            "  {:19} {:28} {:7} {}",
            "lost, %",
            lost(&real),
            "",
            lost(&model)
        );
        let observed = rebound_fidelity::sentinels::compare_distributions(&real, &model);
        differ += observed.iter().filter(|o| o.differs()).count();
        for observation in observed.iter().filter(|o| ComparedAspect::differs(o)) {
            println!("  differs: {}", observation.what);
        }
    }
    assert_eq!(differ, 0);
}
