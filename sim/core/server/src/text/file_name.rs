//! Conversion of user-supplied names, such as node names, to safe and portable file names.

/// The length limit in bytes, which leaves room for a suffix within the usual 255.
const MAX_BYTES: usize = 160;

/// Returns `name` as one portable path component that is neither hidden nor an option.
///
/// A colon becomes `+`, which no host name has, so that `a:1` and `a-1` stay different.
pub fn portable_file_name(name: &str) -> String {
    let replace = |c: char| match c {
        ':' => '+',
        c if c.is_alphanumeric() || "._+-".contains(c) => c,
        _ => '-',
    };
    let name: String = name.chars().map(replace).collect();
    match name.trim_start_matches(['.', '-']) {
        "" => "unnamed".to_owned(),
        name => name[..name.floor_char_boundary(MAX_BYTES)].to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_becomes_one_path_component() {
        for (name, file) in [
            ("handover-slow_2.1", "handover-slow_2.1"),
            ("../a b/größe", "a-b-größe"),
            ("[::1]:6379", "++1-+6379"),
            ("..", "unnamed"),
        ] {
            assert_eq!(portable_file_name(name), file);
        }
    }
}
