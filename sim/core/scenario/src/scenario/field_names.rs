//! The fields that users write under another name than stored files have.

/// The stored name of each such field, and the name that the manual and all messages use.
pub(super) const RENAMED_FIELDS: [(&str, &str); 5] = [
    ("behaviour", "version"),
    ("behaviours", "versions"),
    ("policy", "library"),
    ("loss_ppm", "loss"),
    ("chance_ppm", "chance"),
];

/// Returns the name under which users know a stored field.
pub(super) fn documented_name(field: &str) -> &str {
    RENAMED_FIELDS
        .iter()
        .find(|(stored, _)| *stored == field)
        .map_or(field, |(_, documented)| documented)
}

/// Applies [`documented_name`] to each key of a path, such as `clients[0].policy.scope`.
pub(super) fn documented_path(path: &str) -> String {
    let keys: Vec<&str> = path.split('.').map(documented_name).collect();
    keys.join(".")
}
