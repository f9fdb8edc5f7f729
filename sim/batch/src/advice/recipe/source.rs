//! The comments that give a recipe's file its structure.
//!
//! | Comment | Meaning |
//! |---|---|
//! | `Recipe: redis-py 8.2.1` | The first line: the library and the tested version |
//! | `Limit (cluster): …` | What still fails in these modes. Indented comments continue it. |
//! | `--- subscriber, cluster` | A section for these modes and workloads, or for `all` |
//! | `[timeout] …` | An option. Its code ends at a comment, a blank line or less indentation. |
//! | `[resend] … Omit this if …` | An option against resends on which no other code depends |

use rebound_engine::Duration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::{EnumString, IntoStaticStr};

/// The value that each file has for its longest command.
pub(super) const TESTED_COMMAND_SECONDS: u64 = 2;

/// The most characters of code that a sentence quotes.
const LONGEST_QUOTE: usize = 100;

pub(super) const MODES: [&str; 4] = ["standalone", "dns", "sentinel", "cluster"];

/// The purpose of an option.
#[derive(Copy, Clone, Debug, PartialEq, Eq, EnumString, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum RecipeTag {
    /// It limits the wait for a reply, so a blocking call can trip it.
    Timeout,
    /// It drops a silent connection without limiting the wait for a reply.
    DeadConnection,
    Connect,
    Sentinel,
    Readonly,
    Topology,
    Dns,
    Reconnect,
    Resend,
    Subscriber,
    Job,
    /// It does harm in an earlier major release of the library.
    New,
}

/// The properties of a program that select and adjust the lines of a recipe.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RecipeUse {
    /// The value of `--mode`.
    pub mode: String,
    pub subscribes: bool,
    pub pops: bool,
    /// The longest time for which a healthy server may hold one of its calls that have a limit.
    pub longest_command: Duration,
    /// True if it has a blocking call without a limit, which any read timeout would break.
    pub blocks_endlessly: bool,
    /// True if its library is known to have the tested major version, or a later one.
    #[serde(skip)]
    pub has_current_release: bool,
    /// True if its runs have repeated no write, so that turning resends off would only add errors.
    #[serde(skip)]
    pub keeps_resends: bool,
}

impl RecipeUse {
    /// Returns the seconds that a timeout must exceed.
    pub fn command_seconds(&self) -> u64 {
        let seconds = self.longest_command.as_nanos().div_ceil(1_000_000_000);
        seconds.max(TESTED_COMMAND_SECONDS)
    }

    /// Returns the read timeout to advise.
    pub fn read_timeout(&self) -> Duration {
        Duration::secs(self.read_timeout_seconds())
    }

    /// Returns [`read_timeout`](Self::read_timeout) in seconds.
    pub(crate) fn read_timeout_seconds(&self) -> u64 {
        self.command_seconds() + 1
    }

    /// Returns whether the program has one of the listed modes, if any, and each listed workload.
    fn matches(&self, list: &str) -> bool {
        let names: Vec<&str> = list.split(',').map(str::trim).collect();

        let has_modes = names.iter().any(|name| MODES.contains(name));
        let is_other_mode = has_modes && !names.contains(&self.mode.as_str());
        let lacks_subscriber = names.contains(&"subscriber") && !self.subscribes;
        let lacks_worker = names.contains(&"worker") && !self.pops;

        !(is_other_mode || lacks_subscriber || lacks_worker)
    }
}

#[derive(Debug)]
pub(super) struct RecipeFile {
    pub name: &'static str,
    pub text: &'static str,
}

/// An option with its comment, or any other line.
struct RecipeBlock {
    tags: Vec<RecipeTag>,
    lines: Vec<&'static str>,
}

/// Returns the text of a comment that fills its line.
pub(super) fn comment(line: &str) -> Option<&str> {
    let line = line.trim_start();
    line.strip_prefix("# ").or_else(|| line.strip_prefix("// "))
}

/// Returns the list in a comment that begins with `open`, up to `close`.
pub(super) fn list_in<'a>(line: &'a str, open: &str, close: char) -> Option<&'a str> {
    comment(line)?.strip_prefix(open)?.split(close).next()
}

fn indentation(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

/// Returns the name of the constant for the longest command, if `line` has it.
fn constant_in(line: &str) -> Option<&str> {
    let mut words = line.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
    words.find(|word| {
        word.replace('_', "")
            .eq_ignore_ascii_case("longestcommandseconds")
    })
}

impl RecipeFile {
    pub fn title(&self) -> &'static str {
        list_in(self.text, "Recipe: ", '\n').expect("a recipe begins with its title")
    }

    /// Returns the blocks that apply to a program.
    fn blocks(&self, usage: &RecipeUse) -> Vec<RecipeBlock> {
        let mut blocks = Vec::new();
        let mut is_section_wanted = true;
        let mut lines = self.text.lines().peekable();

        while let Some(first) = lines.next() {
            if let Some(section) = list_in(first, "--- ", '\n') {
                is_section_wanted = usage.matches(section);
                continue;
            }

            let mut block = RecipeBlock {
                tags: Vec::new(),
                lines: vec![first],
            };
            let mut is_wanted = is_section_wanted;

            if let Some(modes) = list_in(first, "Limit (", ')') {
                is_wanted &= usage.matches(modes);
                while let Some(line) = lines.next_if(|line| list_in(line, "  ", '\n').is_some()) {
                    block.lines.push(line);
                }
            } else if let Some(tags) = list_in(first, "[", ']') {
                block.tags = tags
                    .split(", ")
                    .filter_map(|tag| tag.parse().ok())
                    .collect();
                while let Some(line) = lines.next_if(|line| comment(line).is_some()) {
                    block.lines.push(line);
                }

                let is_own_code = |line: &&str| {
                    !line.is_empty()
                        && comment(line).is_none()
                        && indentation(line) >= indentation(first)
                };
                while let Some(line) = lines.next_if(is_own_code) {
                    block.lines.push(line);
                }
            }

            let breaks_call = usage.blocks_endlessly && block.tags.contains(&RecipeTag::Timeout);
            let is_too_new = !usage.has_current_release && block.tags.contains(&RecipeTag::New);
            let is_needless = usage.keeps_resends
                && block.tags.contains(&RecipeTag::Resend)
                && first.contains("Omit this if");
            if is_wanted && !breaks_call && !is_too_new && !is_needless {
                blocks.push(block);
            }
        }

        blocks
    }

    pub fn excerpt(&self, usage: &RecipeUse) -> String {
        let tested_value = format!("= {TESTED_COMMAND_SECONDS}");
        let own_value = format!("= {}", usage.command_seconds());

        let mut text = String::new();
        for line in self.blocks(usage).into_iter().flat_map(|block| block.lines) {
            let is_definition =
                constant_in(line).is_some() && line.trim_end_matches(';').ends_with(&tested_value);
            if is_definition {
                text += &line.replace(&tested_value, &own_value);
            } else if line.is_empty() && text.ends_with("\n\n") {
                continue;
            } else {
                text += line;
            }
            text.push('\n');
        }

        text.trim_end().to_owned()
    }

    /// Returns the code of each option that has one of `tags`, or its tag if the code cannot stand alone.
    pub fn quote(&self, tags: &[RecipeTag], usage: &RecipeUse) -> Vec<String> {
        let mut quotes = Vec::new();

        for block in self.blocks(usage) {
            let Some(tag) = tags.iter().find(|tag| block.tags.contains(tag)) else {
                continue;
            };

            let lines: Vec<&str> = block
                .lines
                .iter()
                .filter(|line| comment(line).is_none())
                .map(|line| line.trim())
                .collect();
            let mut code = lines.join(" ");
            // A quote lacks the recipe's constant for the longest command, so it gets the value.
            if let Some(constant) = constant_in(&code) {
                code = code.replace(constant, &usage.command_seconds().to_string());
            }

            let is_option = lines.len() == 1 || code.ends_with(',');
            let opens_block = code.ends_with(['{', '(', ':']);
            if is_option && !opens_block && code.len() <= LONGEST_QUOTE {
                quotes.push(format!("`{}`", code.trim_end_matches(',')));
            } else {
                quotes.push(format!("the code marked [{}]", <&str>::from(tag)));
            }
        }

        quotes
    }
}
