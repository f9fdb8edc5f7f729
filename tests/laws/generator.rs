//! A seeded generator of ordinary scenarios, such as users write. They are small and short, because
//! the laws execute each one hundreds of times.

use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::scenario::{
    Action, Cluster, Group, Millis, Node, Pace, Period, Phases, Scenario, Sentinel, Service,
    SlowPath, Workload,
};

/// The names of the nodes. None occurs in another word of a scenario or a schedule.
pub const NODES: [&str; 5] = [PRIMARY, REPLICA, THIRD, FOURTH, FIFTH];

const PRIMARY: &str = "alfa";
const REPLICA: &str = "bravo";
const THIRD: &str = "cairo";
const FOURTH: &str = "delhi";
const FIFTH: &str = "elba";

/// The primaries of a cluster, in the order of their slots.
pub const CLUSTER_PRIMARIES: [&str; 3] = [PRIMARY, THIRD, FOURTH];

/// The name that leads to the primary, in the scenarios that have one.
const SERVICE: &str = "db";

/// The time at which the first client may start, in milliseconds. No step precedes it.
const ARRIVAL: u64 = 1_000;

/// The time of the failover or the fault, in milliseconds.
const FAULT: u64 = 2_000;

const VERSIONS: [&str; 7] = ["8.0.0-rc1", "8.0.0-rc1", "8.0", "8.1", "9.0", "9.1", "9.1"];

const REDIRECTED_LIBRARIES: [&str; 5] = [
    "valkey-go-redirect",
    "valkey-go-redirect",
    "valkey-java-redirect",
    "warm",
    "bounce-guard",
];

const STANDALONE_LIBRARIES: [&str; 11] = [
    "valkey-go-redirect",
    "valkey-java-redirect",
    "valkey-swift",
    "redisson-redirect",
    "warm",
    "valkey-py-redirect",
    "jedis",
    "lettuce",
    "ioredis",
    "go-redis",
    "redis-py",
];

const SENTINEL_LIBRARIES: [&str; 9] = [
    "go-redis-sentinel",
    "jedis-sentinel",
    "lettuce-sentinel",
    "ioredis-sentinel",
    "redis-py-sentinel",
    "valkey-go-sentinel",
    "sentinel-aware",
    "valkey-go-redirect",
    "valkey-swift",
];

const CLUSTER_LIBRARIES: [&str; 8] = [
    "valkey-go-cluster",
    "jedis-cluster",
    "lettuce-cluster",
    "go-redis-cluster",
    "redis-py-cluster",
    "ioredis-cluster",
    "glide-cluster",
    "valkey-cli-cluster",
];

const MIXES: [&[&str]; 8] = [
    &["get", "set"],
    &["get", "set"],
    &["get", "set"],
    &["get"],
    &["get"],
    &["set"],
    &["get", "incr"],
    &["blpop", "lpush"],
];

/// The random choices of one scenario.
struct Dice {
    seed: u64,
    rolls: u64,
}

impl Dice {
    fn below(&mut self, bound: u64) -> u64 {
        self.rolls += 1;
        xxh3_64_with_seed(&self.rolls.to_le_bytes(), self.seed) % bound
    }

    fn one_in(&mut self, cases: u64) -> bool {
        self.below(cases) == 0
    }

    fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.below(items.len() as u64) as usize]
    }
}

/// Returns the scenario of `seed`.
pub fn generate(seed: u64) -> Scenario {
    let dice = &mut Dice { seed, rolls: 0 };
    let mut scenario = Scenario {
        name: "case".to_owned(),
        version: dice.pick(&VERSIONS),
        nodes: vec![node(PRIMARY, None), node(REPLICA, Some(PRIMARY))],
        ..Scenario::default()
    };

    // A loop of redirects costs one event per latency.
    scenario.network.latency = Some(Millis(dice.pick(&[1, 2, 5])));
    if dice.one_in(3) {
        scenario.network.loss = Some(dice.pick(&["1%", "3%", "5%"]));
    }

    match dice.below(10) {
        0..3 => redirected(dice, &mut scenario),
        3..6 => standalone(dice, &mut scenario),
        6..8 => sentinel(dice, &mut scenario),
        _ => cluster(dice, &mut scenario),
    }

    if dice.one_in(4) {
        let index = dice.below(2) as usize;
        scenario.nodes[index].version = Some(dice.pick(&["8.0.0-rc1", "8.0", "8.1"]));
    }

    scenario.phases = Some(Phases {
        faults_until: Millis(FAULT + 3_000),
        load_until: Millis(FAULT + dice.pick(&[3_500, 5_000, 8_000])),
        settle_within: Millis(dice.pick(&[3_000, 12_000])),
    });
    scenario
}

fn node(name: &'static str, replica_of: Option<&'static str>) -> Node {
    Node {
        name,
        replica_of,
        version: None,
    }
}

fn add_clients(dice: &mut Dice, scenario: &mut Scenario, libraries: &[&'static str]) {
    let groups = dice.pick(&[1, 2, 2, 3]);
    for name in &["api", "jobs", "web"][..groups] {
        let pace = match dice.below(8) {
            0 => Pace::Open {
                every: Millis(200),
                max_open: 4,
            },
            1 | 2 => Pace::Closed {
                workers: 1,
                think: Millis(dice.pick(&[700, 1_500, 3_000])),
            },
            _ => Pace::Closed {
                workers: 1,
                think: Millis(dice.pick(&[100, 200])),
            },
        };

        scenario.clients.push(Group {
            name,
            count: dice.pick(&[1, 1, 2, 3]),
            library: dice.pick(libraries),
            start: None,
            arrive: Period {
                from: Millis(ARRIVAL),
                to: Millis(ARRIVAL + 200),
            },
            workload: Workload {
                pace,
                mix: dice.pick(&MIXES).iter().map(|kind| (*kind, 1)).collect(),
                commands: dice.one_in(8).then_some(12),
            },
        });
    }
}

/// Changes the primary of clients that follow redirects, which is how most bounces arise.
fn redirected(dice: &mut Dice, scenario: &mut Scenario) {
    add_clients(dice, scenario, &REDIRECTED_LIBRARIES);
    if dice.one_in(3) {
        demote_first(dice, scenario);
    } else {
        scenario.version = dice.pick(&["8.0.0-rc1", "8.0.0-rc1", "9.1"]);
        planned_failover(dice, scenario);
    }
}

/// Swaps the roles in the order that leaves no primary for a while.
fn demote_first(dice: &mut Dice, scenario: &mut Scenario) {
    let later = FAULT + dice.pick(&[20, 200, 600]);
    scenario.command(FAULT, PRIMARY, &format!("REPLICAOF {REPLICA} 6379"));
    scenario.command(later, REPLICA, "REPLICAOF NO ONE");
}

fn standalone(dice: &mut Dice, scenario: &mut Scenario) {
    add_clients(dice, scenario, &STANDALONE_LIBRARIES);
    if dice.one_in(4) {
        scenario.nodes.push(node(THIRD, Some(PRIMARY)));
    }

    let later = FAULT + dice.pick(&[20, 200, 600]);
    let follow = format!("REPLICAOF {REPLICA} 6379");
    match dice.below(10) {
        0..3 => planned_failover(dice, scenario),
        3 => demote_first(dice, scenario),
        4 | 5 => {
            // A library that times out sends its command again, which a counter shows.
            let counter = &mut scenario.clients[0];
            counter.library = dice.pick(&["go-redis", "redis-py", "valkey-glide"]);
            counter.workload.mix = [("incr", 1)].into();
            let from = counter.name.to_owned();
            let to = PRIMARY.to_owned();
            let lasts = Millis(500);
            scenario.step(
                FAULT,
                Action::Pause {
                    node: PRIMARY,
                    lasts,
                },
            );
            scenario.step(FAULT + 400, Action::Reset { from, to });
        }
        6 => {
            scenario.command(FAULT, REPLICA, "REPLICAOF NO ONE");
            scenario.command(later, PRIMARY, &follow);
        }
        7 => {
            crash(dice, scenario);
            if dice.one_in(2) {
                scenario.command(later, REPLICA, "REPLICAOF NO ONE");
            }
        }
        8 => {
            partition(dice, scenario, vec![REPLICA]);
            scenario.command(later, REPLICA, "REPLICAOF NO ONE");
            scenario.command(FAULT + 2_900, PRIMARY, &follow);
        }
        _ => upgrade(scenario),
    }

    if dice.one_in(4) {
        scenario.names.push(Service {
            name: SERVICE,
            leads_to: PRIMARY,
        });
        scenario.clients[0].start = Some(SERVICE);
        let action = Action::Point {
            name: SERVICE,
            to: REPLICA,
        };
        scenario.step(FAULT + 700, action);
    }
}

fn planned_failover(dice: &mut Dice, scenario: &mut Scenario) {
    if !dice.one_in(4) {
        scenario.network.paths.push(SlowPath {
            from: PRIMARY,
            to: REPLICA,
            latency: Millis(dice.pick(&[20, 35, 75])),
        });
    }

    let to = |node| format!("FAILOVER TO {node} 6379 TIMEOUT 5000");
    scenario.command(FAULT, PRIMARY, &to(REPLICA));
    if dice.one_in(4) {
        scenario.command(FAULT + 2_500, REPLICA, &to(PRIMARY));
    }
}

/// Fails over, and restarts the old primary with a newer version.
fn upgrade(scenario: &mut Scenario) {
    let node = PRIMARY;
    let restart_after = None;
    let version = "9.1";
    scenario.command(FAULT, node, "FAILOVER TIMEOUT 5000");
    let crash = Action::Crash {
        node,
        restart_after,
    };
    scenario.step(FAULT + 1_000, crash);
    scenario.step(FAULT + 1_200, Action::Restart { node, version });
}

fn crash(dice: &mut Dice, scenario: &mut Scenario) {
    let action = Action::Crash {
        node: PRIMARY,
        restart_after: dice.pick(&[None, Some(Millis(300)), Some(Millis(2_500))]),
    };
    scenario.step(FAULT, action);
}

fn partition(dice: &mut Dice, scenario: &mut Scenario, others: Vec<&'static str>) {
    let action = Action::Partition {
        groups: [vec![PRIMARY], others],
        lasts: Millis(dice.pick(&[1_500, 2_800])),
    };
    scenario.step(FAULT, action);
}

fn pause(scenario: &mut Scenario) {
    let action = Action::Pause {
        node: PRIMARY,
        lasts: Millis(2_800),
    };
    scenario.step(FAULT, action);
}

fn sentinel(dice: &mut Dice, scenario: &mut Scenario) {
    add_clients(dice, scenario, &SENTINEL_LIBRARIES);
    scenario.sentinel = Some(Sentinel {
        down_after: Millis(dice.pick(&[1_000, 1_500])),
        version: dice.one_in(5).then_some("8.0"),
    });

    match dice.below(6) {
        0 | 1 => crash(dice, scenario),
        2 => partition(dice, scenario, vec![REPLICA, "sentinel"]),
        3 => pause(scenario),
        4 => {
            let failover = "classic";
            scenario.step(FAULT, Action::Sentinel { failover });
        }
        _ => planned_failover(dice, scenario),
    }
}

fn cluster(dice: &mut Dice, scenario: &mut Scenario) {
    add_clients(dice, scenario, &CLUSTER_LIBRARIES);
    scenario.cluster = Some(Cluster {});
    scenario
        .config
        .insert("cluster-node-timeout", Millis(1_500));
    scenario
        .nodes
        .extend([node(THIRD, None), node(FOURTH, None)]);
    if dice.one_in(3) {
        scenario.nodes.push(node(FIFTH, Some(THIRD)));
    }

    match dice.below(7) {
        0 | 1 => crash(dice, scenario),
        2 => partition(dice, scenario, vec![REPLICA, THIRD, FOURTH]),
        3 => pause(scenario),
        4 => {
            let kind = dice.pick(&["FORCE", "TAKEOVER"]);
            scenario.command(FAULT, REPLICA, &format!("CLUSTER FAILOVER {kind}"));
        }
        _ => unheard_failover(scenario),
    }
}

/// Fails over while one primary is cut off from the cluster bus, and lets clients start there.
fn unheard_failover(scenario: &mut Scenario) {
    let all = "bus".to_owned();
    let own = format!("{THIRD}@bus");
    for (from, to) in [(all.clone(), own.clone()), (own, all)] {
        let lasts = Millis(1_200);
        scenario.step(FAULT - 100, Action::Clog { from, to, lasts });
    }
    scenario.command(FAULT, REPLICA, "CLUSTER FAILOVER");

    let late = &mut scenario.clients[0];
    late.start = Some(THIRD);
    late.arrive = Period {
        from: Millis(FAULT + 200),
        to: Millis(FAULT + 600),
    };
}
