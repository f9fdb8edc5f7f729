//! The steps in which several clients block on the same keys, or wait for replicas, at once.

use serde_json::json;

use crate::setup::script::SetupScript;

/// The clients use the connections from 1 to this. The last one serves the others.
pub(super) const CONNECTIONS: u8 = 6;
const ROUNDS: usize = 6;

/// Commands that block, and commands that may release them. `KEY` and `N` are drawn for each use.
const FAMILIES: [[&[&str]; 2]; 4] = [
    [
        &[
            "BLPOP KEY KEY 0.5",
            "BRPOP KEY 0.3",
            "BLMOVE KEY KEY LEFT RIGHT 0.5",
            "BLMPOP 0.5 2 KEY KEY LEFT COUNT 2",
        ],
        &["RPUSH KEY x", "LPUSH KEY x y z", "RENAME KEY KEY"],
    ],
    [
        &[
            "BZPOPMIN KEY KEY 0.5",
            "BZPOPMAX KEY 0.3",
            "BZMPOP 0.5 1 KEY MIN COUNT 2",
        ],
        &["ZADD KEY 1 x", "ZADD KEY 1 x 2 y 3 z", "COPY KEY KEY"],
    ],
    [
        &[
            "XREAD BLOCK 500 STREAMS KEY $",
            "XREADGROUP GROUP g c BLOCK 400 STREAMS KEY >",
        ],
        &["XADD KEY * x 1", "XADD KEY * y 2", "DEL KEY"],
    ],
    [
        &["WAIT N 500", "WAITAOF 0 N 1500", "WAITAOF 1 N 1500"],
        &["WAIT 1 500", "WAITAOF 0 1 1500"],
    ],
];

/// Adds the steps. `has_command` says whether both builds have a command.
pub(super) fn add_steps(script: &mut SetupScript<'_>, has_command: impl Fn(&str) -> bool) {
    for round in 0..ROUNDS {
        let [blocking, releasing] = *script.draw.entry(&FAMILIES);
        script.jump_to_random_time();
        script.shift(-50);
        // The first clients block. The last three commands share one connection, and release them.
        for client in 1..CONNECTIONS + 3 {
            let template = script.draw.one_of(if client < CONNECTIONS {
                blocking
            } else {
                releasing
            });
            // In a cluster, the slot of the hash tag `{f}` initially belongs to the node `a`.
            let words: Vec<String> = template
                .split(' ')
                .map(|word| match word {
                    "KEY" => format!("{{f}}awaited-{round}-{}", script.draw.between(0, 1)),
                    "N" => script.draw.between(0, 2).to_string(),
                    _ => word.to_owned(),
                })
                .collect();

            let key = &words[words.len() - 2];
            let mut run = match words[0].as_str() {
                name if !has_command(name) => continue,
                "WAIT" | "WAITAOF" => vec!["INCR {f}awaited".to_owned()],
                "XREADGROUP" => vec![
                    format!("XGROUP CREATE {key} g $ MKSTREAM"),
                    format!("XGROUP CREATECONSUMER {key} g c"),
                ],
                _ => Vec::new(),
            };
            run.push(words.join(" "));
            script.send_on("a", client.min(CONNECTIONS), json!(run));
            script.wait(0, 20);
        }
    }
}
