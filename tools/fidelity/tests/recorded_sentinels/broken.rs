//! Sentinels with a broken rule, each of which must be detected by built-in scripts and by external
//! recordings.

use rebound_conform::agreement::ComparedAspect;
use rebound_engine::{Distribution, Duration, Time};
use rebound_fidelity::recording::RecordingFileLine;
use rebound_fidelity::sentinels::{
    SentinelHistory, compare_distributions, compare_histories, histories, model_histories,
};
use rebound_sim::scenario;
use rebound_sim::sentinel::{Release, SentinelConfig};
use rebound_sim::valkey::Behaviour;

/// A rule that real Sentinels do not have.
struct Broken {
    what: &'static str,
    /// The scripts that can detect it.
    scripts: &'static [&'static str],
    change: fn(&mut SentinelConfig),
}

const KILLED: &[&str] = &["primary-killed"];
const MOST: &[&str] = &["no-majority"];
const COORDINATED: &[&str] = &["coordinated", "coordinated-old-primary-killed"];

const BROKEN: [Broken; 20] = [
    broken("one finds the primary down for all", KILLED, |config| {
        config.quorum = 1
    }),
    broken(
        "all have to find it down",
        &["leader-killed-elected"],
        |config| config.quorum = 3,
    ),
    broken("down-after counts twice", KILLED, |config| {
        config.down_after = config.down_after.times(2)
    }),
    broken("down-after counts half", KILLED, |config| {
        config.down_after = Duration(config.down_after.0 / 2)
    }),
    broken(
        "another failover after one failover-timeout",
        MOST,
        |config| {
            config.failover_timeout = Duration(config.failover_timeout.0 / 2);
        },
    ),
    broken("another failover after four", MOST, |config| {
        config.failover_timeout = config.failover_timeout.times(2);
    }),
    broken(
        "the primary is asked for INFO each second",
        &["classic"],
        |config| {
            config.timers.info_period = Duration::secs(1);
        },
    ),
    broken("INFO comes each 30 s", &["bare-failover"], |config| {
        config.timers.info_period = Duration::secs(30);
    }),
    broken("PING comes each 5 s", KILLED, |config| {
        config.timers.ping_period = Duration::secs(5);
    }),
    broken("others are asked each 10 s", KILLED, |config| {
        config.timers.ask_period = Duration::secs(10);
    }),
    broken("hello messages come each 10 s", &["classic"], |config| {
        config.timers.publish_period = Duration::secs(10);
    }),
    broken(
        "one that is alone tries to replace the primary",
        &["one-sentinel"],
        |config| {
            config.quorum = 1;
        },
    ),
    broken("an election is over after a second", MOST, |config| {
        config.timers.election_timeout = Duration::secs(1);
    }),
    broken(
        "the next failover is put off by up to a minute",
        &["leader-killed-elected"],
        |config| {
            config.timers.max_desync = Duration::secs(60);
        },
    ),
    broken("TILT begins after 20 ms", KILLED, |config| {
        config.timers.tilt_trigger = Duration::millis(20);
    }),
    broken("the configuration file takes a second", KILLED, |config| {
        config.config_write = Distribution::Constant(Duration::secs(1));
    }),
    broken("no Sentinel can coordinate", COORDINATED, |config| {
        config.release = Release::V8_0
    }),
    broken(
        "no Sentinel dies",
        &["coordinated-old-primary-killed"],
        |config| {
            config.release = Release::V9_0;
        },
    ),
    broken(
        "a primary may call itself a replica for ever",
        &["bare-failover"],
        |config| {
            config.timers.info_period = Duration::secs(600);
        },
    ),
    broken(
        "a hand-over has a third of failover-timeout",
        &["coordinated-target-stopped"],
        |config| {
            config.failover_timeout = Duration(config.failover_timeout.0 / 3);
        },
    ),
];

/// Returns a script with the settings of the recordings.
fn script(name: &str) -> String {
    let kill = r#"{"at": "2s", "do": {"crash": {"node": "a"}}}"#;
    let say = |what: &str| {
        format!(
            r#"{{"at": "2s", "do": {{"command": {{"node": "sentinel/0", "run": ["SENTINEL FAILOVER mymaster{what}"]}}}}}}"#
        )
    };
    let (done, lasts) = match name {
        "primary-killed" => (kill.to_owned(), 8),
        "classic" => (say(""), 16),
        "leader-killed-elected" => {
            let leader = r#"{"when": {"node": "sentinel", "says": "+elected-leader"}, "do": {"crash": {"node": "sentinel/leader"}}}"#;
            (format!("{kill}, {leader}"), 25)
        }
        "no-majority" => {
            let dead = [2, 3, 4].map(|n| {
                format!(r#"{{"at": "1s", "do": {{"crash": {{"node": "sentinel/{n}"}}}}}}"#)
            });
            let back = r#"{"at": "30s", "do": {"restart": {"node": "sentinel/2"}}}"#;
            (format!("{}, {kill}, {back}", dead.join(", ")), 60)
        }
        "bare-failover" => {
            let bare =
                r#"{"at": "2s", "do": {"command": {"node": "a", "run": ["FAILOVER TO b 6379"]}}}"#;
            (bare.to_owned(), 45)
        }
        "one-sentinel" => {
            let dead = [1, 2].map(|n| {
                format!(r#"{{"at": "1s", "do": {{"crash": {{"node": "sentinel/{n}"}}}}}}"#)
            });
            let back = r#"{"at": "12s", "do": {"restart": {"node": "sentinel/1"}}}"#;
            (format!("{}, {kill}, {back}", dead.join(", ")), 25)
        }
        "coordinated-target-stopped" => {
            let stops = ["b", "c"].map(|node| format!(
                r#"{{"when": {{"node": "sentinel", "says": "+selected-slave"}}, "do": {{"pause": {{"node": "{node}", "lasts": "12s"}}}}}}"#
            ));
            (format!("{}, {}", say(" COORDINATED"), stops.join(", ")), 20)
        }
        "coordinated" => (say(" COORDINATED"), 8),
        "coordinated-old-primary-killed" => {
            let dies = ["b", "c"].map(|node| {
                format!(r#"{{"when": {{"node": "{node}", "becomes": "primary"}}, "do": {{"crash": {{"node": "a"}}}}}}"#)
            });
            (format!("{}, {}", say(" COORDINATED"), dies.join(", ")), 20)
        }
        other => panic!("no script {other}"),
    };
    let count = if name == "no-majority" { 5 } else { 3 };
    format!(
        r#"{{"name": "{name}",
        "nodes": [{{"name": "a"}}, {{"name": "b", "replica_of": "a"}}, {{"name": "c", "replica_of": "a"}}],
        "clients": [{{"name": "app", "count": 3, "start": "a", "library": "sentinel-aware", "workload": {{"mix": {{"set": 1}}}}}}],
        "sentinel": {{"version": "9.1.0", "count": {count}, "quorum": 2, "down_after": "1500ms", "failover_timeout": "6s"}},
        "timeline": [{done}], "phases": {{"faults_until": "{lasts}s", "load_until": "{lasts}s"}}}}"#
    )
}

/// Returns the histories of a script's runs with changed Sentinels.
fn runs(
    name: &str,
    seeds: std::ops::Range<u64>,
    change: fn(&mut SentinelConfig),
) -> Vec<SentinelHistory> {
    let plan = scenario::parse(&script(name), name);
    let mut plan = plan.unwrap_or_else(|error| panic!("{error}"));
    change(&mut plan.sentinel.as_mut().expect("Sentinels").config);
    let version = Behaviour::named("9.1").expect("a behaviour");
    model_histories(plan, Time::ZERO + Duration::secs(2), version, seeds)
}

/// Returns whether the unchanged model cannot have produced these runs.
fn detects(real: &[SentinelHistory], model: &[SentinelHistory]) -> bool {
    let differs = |observed: Vec<ComparedAspect>| {
        let mut observed = observed.into_iter();
        observed.any(|one| one.differs())
    };
    differs(compare_distributions(real, model))
        || real
            .iter()
            .any(|run| differs(compare_histories(run, model)))
}

/// The number of runs to compare. The model has many more, so a sound run rarely falls outside.
const REAL: u64 = 12;
const MODEL: std::ops::Range<u64> = 1_000..1_100;

#[test]
#[ignore = "slow: runs the model many times for each broken rule"]
fn each_broken_rule_is_detected_by_a_script() {
    let mut missed = Vec::new();
    for Broken {
        what,
        scripts,
        change,
    } in &BROKEN
    {
        let shows =
            |name: &&&str| detects(&runs(name, 0..REAL, |_| ()), &runs(name, MODEL, *change));
        if scripts.iter().find(shows).is_none() {
            missed.push(*what);
        }
    }
    assert_eq!(missed, Vec::<&str>::new());
}

#[test]
#[ignore = "slow: runs the model many times for each script"]
fn the_sound_rules_are_not() {
    for name in [
        "primary-killed",
        "classic",
        "coordinated",
        "leader-killed-elected",
    ] {
        let (real, model) = (runs(name, 0..REAL, |_| ()), runs(name, MODEL, |_| ()));
        let observed = compare_distributions(&real, &model);
        let differ: Vec<_> = observed.iter().filter(|one| one.differs()).collect();
        assert!(differ.is_empty(), "{name}: {differ:?}");
    }
}

/// Returns the broken rules that the recordings of real Sentinels fail to detect.
pub fn missed(
    recordings: &[(String, Vec<RecordingFileLine>)],
    version: impl Fn(&[RecordingFileLine]) -> &'static Behaviour,
) -> Vec<&'static str> {
    let is_missed = |broken: &&Broken| {
        let of_scripts =
            |(name, _): &&(String, Vec<RecordingFileLine>)| broken.scripts.contains(&name.as_str());
        let mut both = (Vec::new(), Vec::new());
        for (name, recording) in recordings.iter().filter(of_scripts) {
            let told = histories(recording, version(recording), 0..20, broken.change);
            let (real, model) = told.unwrap_or_else(|error| panic!("{name}: {error}"));
            both.0.push(real);
            both.1.extend(model);
        }
        !detects(&both.0, &both.1)
    };
    BROKEN
        .iter()
        .filter(is_missed)
        .map(|broken| broken.what)
        .collect()
}

const fn broken(
    what: &'static str,
    scripts: &'static [&'static str],
    change: fn(&mut SentinelConfig),
) -> Broken {
    Broken {
        what,
        scripts,
        change,
    }
}
