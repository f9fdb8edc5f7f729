//! The `words` target: parses the short strings of command lines and scenarios, such as operator
//! commands, durations, seed ranges and names.

use rebound_batch::{Seeds, Shard};
use rebound_engine::{Duration, RandomChoiceName};
use rebound_sim::scenario::{parse_command, reword_serde_error, version_named};
use rebound_sim::valkey::AddressBook;

use super::{MB, Target, assert_explained};

pub(super) const TARGET: Target = Target {
    name: "words",
    body,
    is_valid: |_| true,
    files: &[],
    generate: || EXAMPLES.map(str::to_owned).to_vec(),
    cases: 3_000,
    memory: (MB, 200),
};

const EXAMPLES: [&str; 26] = [
    "FAILOVER TO new 6380 FORCE TIMEOUT 500",
    "REPLICAOF new 6380",
    "CLIENT PAUSE 500 WRITE",
    "CLIENT KILL TYPE replica SKIPME yes",
    "CONFIG SET repl-timeout 5",
    "SHUTDOWN NOW NOSAVE FAILOVER",
    "MGET 5 6 7",
    "WAIT 1 100",
    "XADD 5 * field x",
    "OBJECT ENCODING 5",
    "PEXPIRE 5 200",
    "CLUSTER FAILOVER TAKEOVER",
    "CLUSTER SETSLOT 5 NODE new",
    "CLUSTER MIGRATESLOTS SLOTSRANGE 0 10 NODE new",
    "CLUSTER MEET new 6380",
    "CLUSTER REPLICATE old",
    "SENTINEL FAILOVER mymaster COORDINATED",
    "1.5ms",
    "0..1000",
    "3/100",
    "app/0 think 2",
    "app/0>old forward-delay 1.3",
    "8.0.1+target-holds+merged",
    "7.2.7",
    "none+pause-first+state-check",
    "redis-7.2.4",
];

fn body(text: &str) {
    let mut addresses = AddressBook::new([("old".to_owned(), 6379), ("new".to_owned(), 6380)]);
    explained(parse_command(text, &mut addresses));
    explained(version_named(text));
    if let Some(span) = explained(Duration::parse(text)) {
        let _ = span.to_string();
    }
    if let Some(name) = explained(text.parse::<RandomChoiceName>()) {
        assert_eq!(name.to_string(), text);
    }
    let seeds = explained(text.parse::<Seeds>());
    let shard = explained(text.parse::<Shard>());
    let all = Seeds(0..u64::MAX);
    if let Some(shard) = shard {
        explained(shard.seeds(seeds.as_ref().unwrap_or(&all)));
    }
}

fn explained<T>(read: Result<T, String>) -> Option<T> {
    read.map_err(|why| assert_explained(&reword_serde_error(&why)))
        .ok()
}
