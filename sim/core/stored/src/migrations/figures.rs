//! The figures of a row in releases up to `905181a`, which did not contain the record of a run.

use serde_json::Value;

/// Adds the fields of the record, with the values that those releases derived for a row's `harm`.
/// The failed commands were not counted, and stay unknown.
pub fn migrate(figures: &mut Value) {
    // A drill wrapped its figures in copies of them, with zero for an unknown count.
    if let Some(measured) = figures.get_mut("measured").filter(|own| own.is_object()) {
        let mut measured = measured.take();
        measured["lost_span_ns"] = figures["lost_span_ns"].take();
        *figures = measured;
    }
    if !figures.is_object() || figures.get("repeated_redirects").is_some() {
        return;
    }

    let count = |field: &str| figures[field].as_u64().unwrap_or(0);
    // An outage with a length is an object, and one that lasts until a repair is a word.
    let needs_repair = figures["write_outage"].is_string() || figures["read_outage"].is_string();
    let fields = [
        ("writes_at_risk", count("writes_at_risk")),
        ("unrecovered_clients", needs_repair.into()),
        (
            "wrong_data",
            count("duplicates").saturating_add(count("lost_messages")),
        ),
        ("repeated_redirects", count("bounces")),
    ];
    for (field, value) in fields {
        figures[field] = value.into();
    }
}
