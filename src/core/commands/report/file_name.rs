//! Default file names for HTML reports. A name includes the scenario, behaviour and seeds, so that
//! different reports do not overwrite each other.

use itertools::Itertools;

use crate::render::report::ReportDocument;

/// The length limit, excluding the extension.
const MAX_CHARS: usize = 120;

/// Returns the file name without its extension.
pub fn default_stem(document: &ReportDocument) -> String {
    let name = match document {
        ReportDocument::Run(run) => {
            let run = &run.report;
            format!("{}-{}-seed-{}", run.scenario, run.version, run.seed)
        }
        ReportDocument::SideBySide(beside) => {
            let versions = beside.runs.iter().map(|run| &run.report.version).join("-");
            let first = &beside.runs[0].report;
            format!("{}-{versions}-seed-{}", first.scenario, first.seed)
        }
        ReportDocument::Sweep(sweep, ..) => format!(
            "{}-{}-seeds-{}-{}",
            sweep.scenario, sweep.version, sweep.seeds.from, sweep.seeds.to
        ),
        ReportDocument::Compare(compare) => {
            let prefix = match &compare.scenarios[..] {
                [only] => format!("{}-", only.scenario),
                _ => String::new(),
            };
            format!(
                "{prefix}comparison-seeds-{}-{}",
                compare.seeds.from, compare.seeds.to
            )
        }
        ReportDocument::OfPart(document) => document.file_stem(),
        ReportDocument::Check(..) => "check".to_owned(),
    };
    sanitize(&name)
}

/// Makes `name` a portable, single path component. Scenario names come from untrusted files.
fn sanitize(name: &str) -> String {
    let is_unsafe = |c: char| !c.is_ascii_alphanumeric() && !"._+-".contains(c);
    let name: String = name.chars().take(MAX_CHARS).collect();
    match name.replace(is_unsafe, "-").trim_start_matches(['.', '-']) {
        "" => "report".to_owned(),
        name => name.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_cannot_escape_the_folder() {
        for (name, expected) in [
            (
                "handover-slow-8.0.1+epoch-seed-1",
                "handover-slow-8.0.1+epoch-seed-1",
            ),
            ("../../etc/passwd", "etc-passwd"),
            ("größe/1", "gr--e-1"),
            ("..", "report"),
        ] {
            assert_eq!(sanitize(name), expected);
        }
        assert_eq!(sanitize(&"x".repeat(5_000)).len(), MAX_CHARS);
    }
}
