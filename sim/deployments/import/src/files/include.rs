//! Expansion of `include` and `aclfile`.

use crate::directive::{self, ConfigDirective};
use crate::notes::ImportNotes;
use crate::report::SettingTreatment;
use crate::source::InputLine;

/// The most files that one configuration includes.
const MAX_INCLUDES: usize = 64;

/// Replaces each directive that names a file with that file's directives, so that later lines
/// override them. A directive stays if `read` does not find its file.
pub(crate) fn expand(
    directives: Vec<ConfigDirective>,
    read: &mut dyn FnMut(&str) -> Option<Vec<InputLine>>,
    notes: &mut ImportNotes,
) -> Vec<ConfigDirective> {
    // The list is a stack, so the directives of an included file come next.
    let mut pending: Vec<_> = directives.into_iter().rev().collect();
    let mut expanded = Vec::new();
    let mut included = 0;
    while let Some(directive) = pending.pop() {
        let names_file = matches!(&*directive.name, "include" | "aclfile");
        let lines = if names_file {
            read(&directive.value())
        } else {
            None
        };
        let Some(lines) = lines else {
            expanded.push(directive);
            continue;
        };

        included += 1;
        if included > MAX_INCLUDES {
            let message =
                format!("more than {MAX_INCLUDES} files: expected no file to include itself");
            notes.errors.push(directive.error(&message));
            break;
        }

        notes.record(&directive, (SettingTreatment::Simulated, None));
        let directives = directive::parse(&lines, &mut notes.errors);
        pending.extend(directives.into_iter().rev());
    }
    expanded
}
