//! The note on the processes that `bisect` or `compare` has not varied.

use rebound_batch::own_versions::OwnVersions;

use crate::render::document::{Document, command, gap, line, paragraph};

/// Returns the sentences after a blank line, and then each command below its heading.
pub fn note(own: &OwnVersions) -> Document {
    let mut note = gap() + paragraph(own.describe()).classed("caveat");
    for (heading, text) in own.commands() {
        note += line(heading) + command(text).indented(2);
    }
    note
}
