//! The edits that give each server or Sentinel a setting: in a file, a script, a command or a variable.

use std::ops::Range;

use itertools::Itertools;
use rebound_sim::scenario::setting_name;

use super::draft::{DraftLine, EditedInputs, LineEdit};
use crate::directive::ConfigDirective;
use crate::files::InitInputs;
use crate::files::containers::ContainerSpec;
use crate::process::{ContainerFacts, ProcessConfig};
use crate::report::SettingSource;
use crate::source::InputLine;

/// The lines after the start of a container or a command in which an edit is tried.
const REACH: usize = 40;

/// A setting with its new value.
pub(crate) struct WantedSetting {
    pub name: &'static str,
    value: String,
    /// The monitored primary, for a setting of the Sentinels.
    service: Option<String>,
}

/// Returns the places at which `word` stands by itself in `text`.
pub(crate) fn find_word(text: &str, word: &str) -> Vec<Range<usize>> {
    let is_in_word = |char: char| char.is_alphanumeric() || "._".contains(char);
    text.match_indices(word)
        .map(|(start, _)| start..start + word.len())
        .filter(|range| {
            !text[..range.start].ends_with(is_in_word) && !text[range.end..].starts_with(is_in_word)
        })
        .collect()
}

impl WantedSetting {
    pub(crate) fn new(name: &'static str, value: String, service: Option<&str>) -> WantedSetting {
        let service = service.map(str::to_owned);
        WantedSetting {
            name,
            value,
            service,
        }
    }

    pub(crate) fn is_for_sentinels(&self) -> bool {
        self.service.is_some()
    }

    /// The quorum has no directive of its own. It is the last word of `sentinel monitor`.
    fn is_quorum(&self) -> bool {
        self.name == "quorum"
    }

    fn line(&self) -> String {
        match &self.service {
            Some(service) => format!("sentinel {} {service} {}", self.name, self.value),
            None => format!("{} {}", self.name, self.value),
        }
    }

    /// Returns whether `directive` is the Sentinels' `subcommand` for the monitored primary.
    fn is_subcommand(&self, directive: &ConfigDirective, subcommand: &str) -> bool {
        let [own, service, ..] = &directive.arguments[..] else {
            return false;
        };
        directive.name == "sentinel"
            && setting_name(own) == setting_name(subcommand)
            && Some(service) == self.service.as_ref()
    }

    fn is_set_by(&self, directive: &ConfigDirective) -> bool {
        if self.is_quorum() {
            self.is_subcommand(directive, "monitor")
        } else if self.is_for_sentinels() {
            self.is_subcommand(directive, self.name)
        } else {
            directive.is(self.name)
        }
    }

    /// Returns the directive that is in effect.
    fn current<'p>(&self, process: &'p ProcessConfig) -> Option<&'p ConfigDirective> {
        process
            .directives
            .iter()
            .rfind(|directive| self.is_set_by(directive))
    }

    fn concerns(&self, process: &ProcessConfig) -> bool {
        let mut directives = process.directives.iter();
        if process.is_sentinel != self.is_for_sentinels() {
            false
        } else if process.is_uncertain() {
            true
        } else if process.is_sentinel {
            directives.any(|directive| {
                self.is_subcommand(directive, "monitor") || self.is_set_by(directive)
            })
        } else {
            // A file with only users and roles is an ACL file.
            process.container.is_some() || directives.any(|directive| !directive.is_acl_line())
        }
    }

    fn holds_for(&self, process: &ProcessConfig) -> bool {
        self.current(process)
            .and_then(|directive| directive.arguments.last())
            == Some(&self.value)
    }

    /// Returns whether a process differs in nothing but this setting.
    fn is_only_difference(&self, before: &ProcessConfig, after: &ProcessConfig) -> bool {
        let others = |process: &ProcessConfig| {
            let mut lines = Vec::new();
            for directive in &process.directives {
                let mut words = directive.arguments.clone();
                if self.is_set_by(directive) && self.concerns(before) {
                    if !self.is_quorum() {
                        continue;
                    }
                    words.pop();
                }
                lines.push((directive.name.clone(), words));
            }
            lines
        };
        let start = |process: &ProcessConfig| {
            let facts = process.container.as_ref()?;
            Some((
                facts.second_start,
                facts.sigterm,
                facts.is_uncertain,
                facts.resets_config,
            ))
        };
        others(before) == others(after) && start(before) == start(after)
    }

    /// Gives it to each process, and returns a sentence for each place that no diff can change.
    pub(crate) fn apply(&self, draft: &mut EditedInputs) -> Vec<String> {
        let mut sentences = Vec::new();
        // The owner's files have these line numbers, which each insertion shifts.
        let unedited = draft.inputs.declared.clone();

        for (index, original) in unedited.iter().enumerate() {
            let process = &draft.inputs.declared[index];
            if !self.concerns(process) || self.holds_for(process) {
                continue;
            }
            // The pods of a workload share their place, so one failure stands for all.
            let sentence = self.describe_place(draft, original);
            if sentences.contains(&sentence) {
                continue;
            }

            let is_right = |before: &InitInputs, after: &InitInputs| {
                let mut pairs = before.declared.iter().zip(&after.declared);
                self.holds_for(&after.declared[index])
                    && pairs.all(|(old, new)| self.is_only_difference(old, new))
            };
            if !draft.apply_first(self.edits(draft, process), is_right) {
                sentences.push(sentence);
                let places = original.directives.iter().map(|directive| &directive.place);
                for place in places.chain([&original.place]) {
                    draft.leave_to_owner(&place.file);
                }
            }
        }
        sentences
    }

    /// Returns the edits that may give it to `process`, the most natural first.
    fn edits(&self, draft: &EditedInputs, process: &ProcessConfig) -> Vec<LineEdit> {
        // An import that guesses cannot confirm an edit.
        if process.is_uncertain() {
            return Vec::new();
        }

        let current = self.current(process);
        let mut edits = match current {
            Some(directive) => self.replacements(draft, process, directive),
            None => self.new_lines(draft, process),
        };
        if let Some((facts, spec)) = draft.container_of(process) {
            if spec.image.is_bitnami {
                edits.extend(self.new_variables(draft, spec));
            }
            if current.is_none() && !self.is_for_sentinels() {
                edits.extend(self.new_arguments(draft, facts, spec));
            }
        }
        edits
    }

    /// Replaces the old value, which can be far from its directive if a variable holds it.
    fn replacements(
        &self,
        draft: &EditedInputs,
        process: &ProcessConfig,
        directive: &ConfigDirective,
    ) -> Vec<LineEdit> {
        let Some(old) = directive.arguments.last().filter(|old| !old.is_empty()) else {
            return Vec::new();
        };
        let place = &directive.place;
        let mut lines = draft.lines_from(&place.file, 1);
        lines.sort_by_key(|line| (line.index + 1).abs_diff(place.line));
        if process.place.file != place.file {
            lines.extend(draft.lines_from(&process.place.file, 1));
        }

        let mut edits = Vec::new();
        for line in lines {
            for range in find_word(&line.text, old).into_iter().rev() {
                edits.push(line.replace(range, &self.value));
            }
        }
        edits.truncate(REACH / 2);
        edits
    }

    /// Adds a line beside another directive of the same file, in that one's form.
    fn new_lines(&self, draft: &EditedInputs, process: &ProcessConfig) -> Vec<LineEdit> {
        const MAX_NEIGHBOURS: usize = 6;

        // A Sentinel's options must follow its `monitor`.
        let is_neighbour = |directive: &&ConfigDirective| {
            let is_of_service =
                self.service.is_none() || directive.arguments.get(1) == self.service.as_ref();
            is_in_file(directive) && is_of_service
        };

        let mut plain = Vec::new();
        let mut echoed = Vec::new();
        for neighbour in process
            .directives
            .iter()
            .rev()
            .filter(is_neighbour)
            .take(MAX_NEIGHBOURS)
        {
            let mut words = neighbour.name.clone();
            if self.is_for_sentinels() {
                words += &format!(" {}", neighbour.arguments[0].to_ascii_lowercase());
            }
            let lines = draft.lines_at(&neighbour.place);
            let Some(line) = lines
                .iter()
                .find(|line| line.text.to_ascii_lowercase().contains(&words))
            else {
                continue;
            };

            let text = line.text.trim_start();
            if text.to_ascii_lowercase().starts_with(&words) {
                plain.push(line.insert_below(&self.line()));
                if !self.is_subcommand(neighbour, "monitor") {
                    plain.push(line.insert_above(&self.line()));
                }
            } else if let Some(start) = line.text.rfind("\\n") {
                // The line is a format of `printf`.
                echoed.push(line.replace(start..start, &format!("\\n{}", self.line())));
            } else if let Some((_, echo)) = text.split_once("echo ")
                && let Some((_, target)) = echo.rsplit_once('>')
            {
                let quote = if echo.starts_with('"') { '"' } else { '\'' };
                let operator = if text.starts_with("&&") { "&& " } else { "" };
                let command = format!("{operator}echo {quote}{}{quote} >>{target}", self.line());
                echoed.push(line.insert_below(&command));
            }
        }
        plain.extend(echoed);
        plain
    }

    /// Adds an option to the server's command, in each syntax that the line may have.
    fn new_arguments(
        &self,
        draft: &EditedInputs,
        facts: &ContainerFacts,
        spec: &ContainerSpec,
    ) -> Vec<LineEdit> {
        let WantedSetting { name, value, .. } = self;
        let option = format!("--{name} {value}");
        let items = format!("\"--{name}\", \"{value}\"");
        let mut edits = Vec::new();

        if spec.entrypoint.is_empty() && spec.arguments.is_empty() && !spec.image.is_bitnami {
            let field = if facts.is_pod { "args" } else { "command" };
            edits.extend(new_field(draft, spec, &format!("{field}: [{items}]")));
            return edits;
        }

        let start = facts
            .program
            .as_ref()
            .map_or(&spec.place, |word| &word.place);
        let is_command = |line: &&DraftLine| {
            ["-server", "--", ".conf"]
                .iter()
                .any(|word| line.text.contains(word))
        };
        let lines = draft.lines_at(start);
        for line in lines.iter().take(REACH).filter(is_command) {
            let text = line.text.trim();
            if text.starts_with("- ") {
                let entries = format!("- --{name}\n- \"{value}\"");
                edits.extend([line.insert_below(&entries), line.insert_above(&entries)]);
            } else if text.starts_with("--") {
                edits.extend([
                    line.insert_above(&option),
                    line.insert_above(&format!("{option} \\")),
                ]);
            } else if text.starts_with("\"--") {
                edits.push(line.insert_above(&format!("{items},")));
            }

            let code = line.text.split(" #").next().unwrap_or_default().trim_end();
            let program = code.find("-server").or(code.find("--")).unwrap_or(0);
            if let Some(offset) = code[program..].find(']') {
                let end = code[..program + offset].trim_end().len();
                edits.push(line.replace(end..end, &format!(", {items}")));
            }
            let closings = code[program..].match_indices([',', '}', ';', '"', '\'', '\\']);
            let inner_ends = closings.map(|(offset, _)| code[..program + offset].trim_end().len());
            for end in [code.len()].into_iter().chain(inner_ends.take(4)).dedup() {
                edits.push(line.replace(end..end, &format!(" {option}")));
            }

            // A scalar can go on in the next line, so that a line with a password stays as it is.
            edits.extend([
                line.insert_below(&option),
                line.insert_below(&format!("  {option}")),
            ]);
        }
        edits
    }

    /// Returns the variable of Bitnami's images that sets it, and that variable's value. Older images
    /// for clusters ignore the one for further options, so only a deployment that has it gets it.
    fn variable(&self, spec: &ContainerSpec) -> Option<(String, String)> {
        let product = spec.image.product();
        let (suffix, value) = if self.is_for_sentinels() {
            let mut suffix = format!("sentinel-{}", self.name);
            if product == "valkey" {
                suffix = suffix.replace("master", "primary");
            }
            (suffix, self.value.clone())
        } else if self.name == "appendonly" {
            ("aof-enabled".to_owned(), self.value.clone())
        } else if spec.image.name.contains("cluster")
            && !spec.variables.exports_suffix("_EXTRA_FLAGS")
        {
            return None;
        } else {
            ("extra-flags".to_owned(), format!("--{}", self.line()))
        };
        let name = format!("{product}-{suffix}").replace('-', "_");
        Some((name.to_ascii_uppercase(), value))
    }

    /// Adds that variable above another one, in the same syntax.
    fn new_variables(&self, draft: &EditedInputs, spec: &ContainerSpec) -> Vec<LineEdit> {
        let Some((name, value)) = self.variable(spec) else {
            return Vec::new();
        };
        let others = spec
            .variables
            .exported()
            .map(|(other, _)| other)
            .collect_vec();
        if others.contains(&name) {
            return Vec::new();
        }

        let mut edits = Vec::new();
        for line in draft.lines_at(&spec.place).iter().take(REACH) {
            let text = line.text.trim_start();
            if !others.iter().any(|other| text.contains(other)) {
                continue;
            }
            let entry = if text.starts_with("- name:") || text.starts_with("- {") {
                format!("- name: {name}\n  value: \"{value}\"")
            } else if text.starts_with("- ") {
                format!("- {name}={value}")
            } else {
                format!("{name}: \"{value}\"")
            };
            edits.push(line.insert_above(&entry));
        }
        edits
    }

    /// Tells the owner where to set it, without quoting the file.
    fn describe_place(&self, draft: &EditedInputs, process: &ProcessConfig) -> String {
        let WantedSetting { name, value, .. } = self;
        let line = self.line();
        let current = self.current(process);
        let container = process.container.as_ref();
        let neighbour = process.directives.iter().rfind(|own| is_in_file(own));

        if let Some((facts, spec)) = draft.container_of(process)
            && spec.image.is_bitnami
            && facts.program.is_none()
            && neighbour.is_none()
        {
            let place = format!("{} ({})", facts.workload, facts.place);
            match self.variable(spec) {
                Some((variable, value)) => {
                    format!("Put `{value}` in the variable {variable} of {place}.")
                }
                None => format!(
                    "Put `{line}` in a file that {place} mounts as \
                     /opt/bitnami/{}/mounted-etc/overrides.conf.",
                    spec.image.product()
                ),
            }
        } else if let Some(directive) = current {
            format!("Change `{name}` to `{value}` at {}.", directive.place)
        } else if let Some(neighbour) = neighbour {
            format!("Add `{line}` to the configuration at {}.", neighbour.place)
        } else if let Some(program) = container.and_then(|facts| scripted_program(draft, facts)) {
            format!(
                "Add `--{line}` to the server's command at {}.",
                program.place
            )
        } else if let Some(facts) = container.filter(|facts| !facts.is_uncertain) {
            let field = if facts.is_pod { "args" } else { "command" };
            format!(
                "Add `--{line}` to the server's `{field}` in {} ({}).",
                facts.workload, facts.place
            )
        } else {
            format!(
                "Set `{name}` to `{value}` for the process at {}.",
                process.place
            )
        }
    }
}

/// Returns whether `directive` is in a configuration file. An ACL file has only users and roles.
fn is_in_file(directive: &ConfigDirective) -> bool {
    directive.source != Some(SettingSource::Argument) && !directive.is_acl_line()
}

/// Returns the server's name in a script, which the container's own arguments do not reach.
fn scripted_program<'f>(draft: &EditedInputs, facts: &'f ContainerFacts) -> Option<&'f InputLine> {
    if facts.is_uncertain {
        return None;
    }
    let program = facts.program.as_ref()?;
    let command = draft.spec_of(facts)?.command();
    (command.first()?.text != program.text).then_some(program)
}

/// Returns the edits that may add a `field` to a container.
pub(crate) fn new_field(draft: &EditedInputs, spec: &ContainerSpec, field: &str) -> Vec<LineEdit> {
    let mut edits = Vec::new();
    for line in draft.lines_at(&spec.place).iter().take(REACH / 4) {
        if let Some(brace) = line.text.find('{') {
            edits.push(line.replace(brace + 1..brace + 1, &format!("{field}, ")));
        } else if line.text.trim_start().starts_with("- ") {
            edits.push(line.insert_below(&format!("  {field}")));
        } else {
            edits.push(line.insert_below(field));
        }
    }
    edits
}
