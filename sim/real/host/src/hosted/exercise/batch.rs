//! Expansion of templates into commands.

use std::collections::BTreeMap;

use xxhash_rust::xxh3::xxh3_64_with_seed;

use rebound_sim::valkey::HashSlot;

use super::rows::TemplateRow;
use super::templates::{ANY_KEYS, KEYS};

/// A command as its arguments.
pub(super) type CommandWords = Vec<Vec<u8>>;

/// A sequence of random numbers that one draw of the chooser decides. A schedule would otherwise
/// hold thousands of choices that mean nothing once an earlier one has changed.
#[derive(Debug)]
pub(super) struct SeededSequence {
    seed: u64,
    draw_count: u64,
}

impl SeededSequence {
    pub(super) fn new(seed: u64) -> SeededSequence {
        SeededSequence {
            seed,
            draw_count: 0,
        }
    }

    /// Returns a number in `0..bound`, which must not be empty.
    pub(super) fn next_below(&mut self, bound: u64) -> u64 {
        self.draw_count += 1;
        xxh3_64_with_seed(&self.draw_count.to_le_bytes(), self.seed) % bound
    }

    pub(super) fn once_in(&mut self, times: u64) -> bool {
        self.next_below(times) == 0
    }

    pub(super) fn pick<'a, T>(&mut self, items: &'a [T]) -> Option<&'a T> {
        items.get(self.next_below(items.len().max(1) as u64) as usize)
    }
}

/// The values that the placeholders of a row depend on.
pub(super) struct BatchWriter<'a> {
    pub(super) random: &'a mut SeededSequence,
    /// The rows for `$each`.
    pub(super) plain_writes: &'a [TemplateRow],
    /// The number in the hash tag of every key.
    pub(super) tag: u32,
    /// The node's wall clock, in milliseconds.
    pub(super) wall_clock_ms: u64,
    /// The last replies to the commands that return a serialized value or a script's hash.
    pub(super) payloads: &'a BTreeMap<String, Vec<u8>>,
    /// True if a blocking command is to wait forever, on a key that nothing writes.
    pub(super) is_parked: bool,
}

/// Returns the hash tag with this number.
pub(super) fn hash_tag(number: u32) -> String {
    format!("{{x{number}}}")
}

pub(super) fn slot_of(tag: u32) -> HashSlot {
    HashSlot::of(hash_tag(tag).as_bytes())
}

impl BatchWriter<'_> {
    /// Returns the commands of a row. A command is left out while its payload is not known.
    pub(super) fn expand(&mut self, row: &TemplateRow) -> Vec<CommandWords> {
        let any_key = *self.random.pick(&ANY_KEYS).expect("there are keys");
        let mut commands = Vec::new();
        for command in &row.commands {
            let mut words = Vec::new();
            let mut is_prefix = false;
            let mut is_complete = true;
            for position in command {
                for word in self.random.pick(position).into_iter().flatten() {
                    match word.strip_prefix('$') {
                        None | Some("") => words.push(word.clone().into_bytes()),
                        Some("each") => is_prefix = true,
                        Some("any") => words.push(self.key_name(any_key)),
                        // More members than a listpack holds by default.
                        Some("many") => {
                            words.extend((0..140).map(|n| format!("m{n}").into_bytes()))
                        }
                        Some(name) => match self.expand_placeholder(name) {
                            Some(value) => words.push(value),
                            None => is_complete = false,
                        },
                    }
                }
            }

            if is_prefix {
                // `$each` puts these words before each command of a plain write.
                if let Some(write) = self.random.pick(self.plain_writes) {
                    for inner in self.expand(write) {
                        commands.push([words.clone(), inner].concat());
                    }
                }
            } else if is_complete {
                commands.push(words);
            }
        }
        commands
    }

    pub(super) fn key_name(&self, name: &str) -> Vec<u8> {
        let suffix = if self.is_parked { ":parked" } else { "" };
        format!("{}{name}{suffix}", hash_tag(self.tag)).into_bytes()
    }

    /// Draws a value for the placeholder `name`. Returns `None` for a payload that is not known yet.
    fn expand_placeholder(&mut self, name: &str) -> Option<Vec<u8>> {
        // `anchor` is the key that keeps database 0 from being empty.
        if name == "anchor" || KEYS.contains(&name) {
            return Some(self.key_name(name));
        }

        let mut between = |low: u64, high: u64| low + self.random.next_below(high - low + 1);
        let text = match name {
            "dump" => return self.payloads.get("DUMP").cloned(),
            "functions" => return self.payloads.get("FUNCTION DUMP").cloned(),
            "sha" => return self.payloads.get("SCRIPT LOAD").cloned(),
            "timeout" | "block" if self.is_parked => "0".to_owned(),
            "timeout" => format!("0.{:03}", between(20, 400)),
            "block" => between(20, 400).to_string(),
            "member" => format!("m{}", between(1, 8)),
            "value" if between(0, 2) == 0 => between(0, 99_999).to_string(),
            "value" => format!("v{}", between(0, 999)),
            // Longer than a listpack's elements may be by default.
            "long" => format!("{}{}", between(1, 2), "l".repeat(70)),
            // Longer than one read (`PROTO_IOBUF_LEN`), and at times a "big argument" of 32 KiB.
            "large" => {
                format!("{:07},", between(0, 9_999_999)).repeat(between(2_100, 4_400) as usize)
            }
            "count" => between(1, 5).to_string(),
            "natural" => between(0, 300).to_string(),
            "integer" => (between(0, 200_000) as i64 - 100_000).to_string(),
            "score" => format!("{}.{}", between(0, 40) as i64 - 20, between(0, 99)),
            "database" => between(1, 2).to_string(),
            "millis" => between(1, 400).to_string(),
            "seconds" => between(1, 2).to_string(),
            // As seconds or as milliseconds, this outlasts most runs.
            "lasting" => between(600_000, 900_000).to_string(),
            // One in five of these times has passed.
            "at_millis" => (self.wall_clock_ms + between(0, 500) - 100).to_string(),
            "at_seconds" => (self.wall_clock_ms / 1_000 + between(0, 4)).to_string(),
            "past" => (self.wall_clock_ms - between(100, 2_000)).to_string(),
            // An ID above those that the server has generated so far.
            "id" => format!("{}-1000", self.wall_clock_ms + 1),
            "sequence" => format!("{}-*", self.wall_clock_ms + 1),
            "library" => format!(
                "#!lua name=exercise\n-- {}\nredis.register_function('exercise', \
                 function(keys, words) return redis.pcall(unpack(words)) end)",
                between(0, 999)
            ),
            _ => unreachable!("a template has the unknown placeholder ${name}"),
        };
        Some(text.into_bytes())
    }
}
