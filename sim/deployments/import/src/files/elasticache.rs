//! Reader of the output of `aws elasticache describe-cache-parameters`.

use itertools::Itertools;

use crate::directive::{ConfigDirective, is_name};
use crate::files::containers::Manifest;
use crate::source::InputLine;

/// The values of the column `Source`.
const SOURCES: [&str; 3] = ["user", "system", "engine-default"];
const BUFFER_LIMIT: &str = "client-output-buffer-limit";

/// Returns the parameters of `--output json` or `yaml`, if the manifest has any.
pub(crate) fn from_manifest(manifest: &Manifest) -> Option<Vec<ConfigDirective>> {
    // `yaml-stream` prints a list of pages, and `--query Parameters` only the parameters.
    let pages = manifest
        .documents
        .iter()
        .flat_map(|document| document.items().iter().chain([document]));
    let lists = pages.flat_map(|page| {
        [
            page,
            &page["Parameters"],
            &page["EngineDefaults"]["Parameters"],
        ]
    });
    let parameters = lists.flat_map(|list| list.items()).filter_map(|entry| {
        let name = &entry["ParameterName"];
        let value = entry["ParameterValue"].text();
        Some(ConfigDirective::new(
            manifest.place(name),
            name.text()?.trim_ascii(),
            &[value?.trim_ascii()],
        ))
    });
    translate(parameters.collect())
}

/// Returns the parameters of `--output text` or `table`, if the lines have any. Adds an error for
/// each damaged row.
pub(crate) fn from_columns(
    lines: &[InputLine],
    errors: &mut Vec<String>,
) -> Option<Vec<ConfigDirective>> {
    let mut parameters: Vec<ConfigDirective> = Vec::new();
    // The position of the names from the right, because a description may contain `|`.
    let mut name_column = None;
    for line in lines {
        let parameter = |name, value| ConfigDirective::new(&line.place, name, &[value]);
        let text = line.text.trim_ascii();
        let cells: Vec<&str> = if text.starts_with('|') {
            text.trim_matches('|').split('|').map(str::trim).collect()
        } else {
            text.split('\t').map(str::trim).collect()
        };
        let header = cells
            .windows(2)
            .rev()
            .position(|pair| pair == ["ParameterName", "ParameterValue"]);

        match cells[..] {
            _ if header.is_some() => name_column = header,
            ["PARAMETERS", .., name, value, source]
                if is_name(name)
                    && SOURCES.contains(&source)
                    // `True` or `False` is the column `IsModifiable`, so such a row lacks columns.
                    && !matches!(name, "True" | "False") =>
            {
                parameters.push(parameter(name, value))
            }
            // If no parameter of a page has a value, the page lacks that column.
            ["PARAMETERS", .., "True" | "False", _version, name, "system"] if is_name(name) => {}
            _ if text.split_ascii_whitespace().next() == Some("PARAMETERS") => errors.push(format!(
                "{}: expected a row that ends with a name, a value and a source, separated by tabs: \
                 pass the unchanged output, or use --output json",
                line.place
            )),
            // In a narrow terminal, each field has a row.
            ["ParameterName", name] => parameters.push(parameter(name, "")),
            ["ParameterValue", value] => parameters.last_mut()?.arguments = vec![value.to_owned()],
            _ if text.starts_with('|') && !text.contains("+--") => {
                match name_column.and_then(|column| cells.windows(2).nth_back(column)) {
                    Some(pair) => parameters.push(parameter(pair[0], pair[1])),
                    None => name_column = None,
                }
            }
            _ => {}
        }
    }
    translate(parameters)
}

/// Rewrites the parameters that the service spells differently from `valkey.conf`.
fn translate(mut parameters: Vec<ConfigDirective>) -> Option<Vec<ConfigDirective>> {
    parameters.retain(|parameter| !["", "None"].contains(&&*parameter.value()));

    // The service has a parameter for each part of `client-output-buffer-limit`. A part that is not
    // listed keeps the default below.
    let mut directives = Vec::new();
    for (class, mut limits) in [
        ("normal", ["0", "0", "0"]),
        ("replica", ["256mb", "64mb", "60"]),
        ("pubsub", ["32mb", "8mb", "60"]),
    ] {
        let mut place = None;
        for (limit, part) in limits
            .iter_mut()
            .zip(["hard-limit", "soft-limit", "soft-seconds"])
        {
            let name = format!("{BUFFER_LIMIT}-{class}-{part}");
            if let Some(parameter) = parameters.iter().find(|parameter| parameter.is(&name)) {
                *limit = &parameter.arguments[0];
                place = Some(&parameter.place);
            }
        }
        if let Some(place) = place {
            directives.push(ConfigDirective::new(
                place,
                BUFFER_LIMIT,
                &[class, &limits.join(" ")],
            ));
        }
    }

    for parameter in parameters {
        if parameter.name == "rename-commands" {
            for (old, new) in parameter.value().split_ascii_whitespace().tuples() {
                let new = if new == "blocked" { "" } else { new };
                directives.push(ConfigDirective::new(
                    &parameter.place,
                    "rename-command",
                    &[old, new],
                ));
            }
        } else if !parameter.name.starts_with(BUFFER_LIMIT) {
            directives.push(parameter);
        }
    }
    (!directives.is_empty()).then_some(directives)
}
