//! `rebound libraries`: lists the simulated client libraries and the sources of their parameters.

use clap::Args;
use itertools::Itertools;
use rebound_sim::client::{ClientLibraryPreset, PRESETS, ParameterOrigin, PresetParameter, preset};
use rebound_sim::scenario::{no_such, removed_library};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use crate::exit::{Exit, Failure};
use crate::output::{Output, Style};
use crate::render::text::format::{faint, name_with_aliases, wrap};
use crate::render::text::table::AlignedTable;
use crate::render::text::table::TextAlign::Left;

/// Arguments of `rebound libraries`.
#[derive(Args)]
pub struct Arguments {
    /// Show one client library, with its parameters and their sources
    #[arg(value_name = "NAME")]
    name: Option<String>,
}

/// The output of `rebound libraries --format json`.
#[derive(Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[serde(rename = "PolicyList")]
pub struct ClientPolicyList {
    /// Always `rebound.policies/1`.
    schema: &'static str,
    /// All presets, or the named one.
    policies: Vec<ClientPolicyEntry>,
}

/// A preset that models a client library.
#[derive(Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct ClientPolicyEntry {
    /// The name in scenarios.
    name: &'static str,
    /// Other accepted names.
    aliases: Vec<&'static str>,
    /// The preset's family.
    id: &'static str,
    /// The library or kind of client that it models.
    represents: &'static str,
    /// The library's release; null if the preset models no real library.
    release: Option<&'static str>,
    /// The repository or document that the parameters come from.
    source: &'static str,
    /// True for a cluster client, false for a standalone one.
    cluster: bool,
    /// True if the preset has been compared with its running library.
    compared: bool,
    /// The preset's parameters.
    parameters: Vec<PolicyParameterEntry>,
}

/// A parameter of a policy.
#[derive(Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct PolicyParameterEntry {
    /// The field in a scenario's `policy`. Nested fields are dotted, as in `cluster.every`.
    name: String,
    /// The value, in scenario syntax.
    value: Value,
    /// `read` from the library's source or documentation, `not-looked-up`, `chosen` for a preset
    /// without a real library, or `without-effect` given the other parameters.
    origin: &'static str,
    /// The file and lines, or the document, that the value was read from.
    place: Option<&'static str>,
}

impl From<&'static ClientLibraryPreset> for ClientPolicyEntry {
    fn from(preset: &'static ClientLibraryPreset) -> ClientPolicyEntry {
        ClientPolicyEntry {
            name: preset.name,
            aliases: preset.aliases.to_vec(),
            id: preset.id,
            represents: preset.represents,
            release: preset.release,
            source: preset.source,
            cluster: preset.policy().cluster.is_some(),
            compared: preset.is_compared(),
            parameters: preset.parameters().into_iter().map(Into::into).collect(),
        }
    }
}

impl From<PresetParameter> for PolicyParameterEntry {
    fn from(parameter: PresetParameter) -> PolicyParameterEntry {
        let (origin, place) = match parameter.origin {
            ParameterOrigin::Read(place) => ("read", Some(place)),
            ParameterOrigin::NotLookedUp => ("not-looked-up", None),
            ParameterOrigin::Chosen => ("chosen", None),
            ParameterOrigin::Idle => ("without-effect", None),
        };
        PolicyParameterEntry {
            name: parameter.name,
            value: parameter.value,
            origin,
            place,
        }
    }
}

pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    let chosen: Vec<&'static ClientLibraryPreset> = match &arguments.name {
        Some(name) => vec![find_preset(name)?],
        None => PRESETS.iter().collect(),
    };
    let report = ClientPolicyList {
        schema: "rebound.policies/1",
        policies: chosen
            .iter()
            .copied()
            .map(ClientPolicyEntry::from)
            .collect(),
    };
    out.report(&report, |out| match chosen[..] {
        [only] => render_detail(out, only),
        _ => render_list(),
    })?;
    Ok(Exit::Clean)
}

fn find_preset(name: &str) -> Result<&'static ClientLibraryPreset, Failure> {
    if let Some(message) = removed_library(name) {
        return Err(Failure::usage(message));
    }

    preset(name).ok_or_else(|| {
        let aliases = PRESETS.iter().flat_map(|preset| preset.aliases);
        let names = PRESETS.iter().map(|preset| preset.name);
        let names: Vec<&str> = names.chain(aliases.copied()).collect();
        let message = no_such("library", "libraries", name, &names);
        Failure::usage(format!("{message}: `rebound libraries` lists all"))
    })
}

/// Renders the names by kind of deployment.
fn render_list() -> String {
    let mut text = String::new();
    for heading in PRESETS.iter().map(heading_of).unique().sorted() {
        let names = PRESETS
            .iter()
            .filter(|preset| heading_of(preset) == heading)
            .map(|preset| preset.name)
            .sorted()
            .join(", ");
        text += &format!("{heading}:\n{}\n", wrap(&names, "  "));
    }

    let usage = "A plain name has the library's defaults, -redirect turns redirects on, and -recipe \
                 has the recommended options. `rebound libraries NAME` shows a library's release, its \
                 parameters and their sources.";
    text + &wrap(usage, "")
}

fn heading_of(preset: &ClientLibraryPreset) -> &'static str {
    let policy = preset.policy();
    if preset.release.is_none() {
        "Generic clients"
    } else if policy.cluster.is_some() {
        "For clusters"
    } else if policy.sentinel.is_some() {
        "For Sentinel"
    } else {
        "For standalone servers"
    }
}

fn description(out: &Output, preset: &ClientLibraryPreset) -> String {
    let name = name_with_aliases(out, preset.name, preset.aliases);
    let source = match preset.release {
        Some(release) => format!("Source: {release}; {}", preset.source),
        None => format!("Source: {}", preset.source),
    };
    let represents = wrap(preset.represents, "  ");

    let mut text = format!("{}{represents}{}", wrap(&name, ""), faint(out, &source));
    if preset.lacks_comparison() {
        text.push_str(&wrap("Never compared with the running library.", "  "));
    }
    text
}

fn render_detail(out: &Output, preset: &ClientLibraryPreset) -> String {
    let mut text = description(out, preset);
    text.push('\n');
    let mut table = AlignedTable::new(2, [Left, Left]);
    for parameter in preset.parameters() {
        let origin = match parameter.origin {
            ParameterOrigin::Read(place) => place,
            ParameterOrigin::NotLookedUp => "not looked up",
            ParameterOrigin::Chosen => "chosen",
            ParameterOrigin::Idle => "without effect here",
        };
        let value = match parameter.value.as_str() {
            Some(text) => text.to_owned(),
            None => parameter.value.to_string(),
        };
        let origin = out.paint(Style::Faint, &format!("  ({origin})"));
        table.push([parameter.name, value + &origin]);
    }
    text + &table.render()
}

#[cfg(test)]
mod tests {
    use rebound_sim::client::PRESETS;

    /// Sentinel and cluster presets are listed by their library's name, without the suffix.
    #[test]
    fn the_manual_names_every_preset() {
        let page = include_str!("../docs/formats.md");
        for preset in PRESETS {
            let name = preset.name.trim_end_matches("-recipe");
            let is_listed = |line: &str| {
                let has = |name: &str| line.contains(&format!("`{name}`"));
                let by_library =
                    |suffix: &str| has(suffix) && name.strip_suffix(suffix).is_some_and(has);
                has(name) || by_library("-sentinel") || by_library("-cluster")
            };
            assert!(page.lines().any(is_listed), "{}", preset.name);
        }
    }
}
