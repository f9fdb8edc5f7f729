//! The warning that opens a report whose scenario has taken defaults of format 1.

use rebound_sim::scenario::FormerDefaults;

use crate::output::Output;
use crate::render::document::warning;

/// Returns the warning, which is empty if the scenario has taken none.
pub fn text(out: &Output, taken: &FormerDefaults) -> String {
    let notice = taken.notice().map(|notice| warning(&notice));
    notice.unwrap_or_default().text(out.view())
}
