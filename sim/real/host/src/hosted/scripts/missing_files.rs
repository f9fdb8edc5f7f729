//! Recognizes a shell's complaints about files and programs that do not exist.
//!
//! A shell continues after most of them, so a script can succeed without having done its job.

/// Returns the name that Bash or Dash reports as missing in this line of output.
pub(super) fn missing_name(line: &str) -> Option<&str> {
    const COMPLAINTS: [&str; 4] = [
        "No such file or directory",
        "No such file",
        "command not found",
        "not found",
    ];
    let parts: Vec<&str> = line.split(": ").collect();
    let [_script, place, .., name, complaint] = parts[..] else {
        return None;
    };
    let is_from_shell = place.trim_start_matches("line ").parse::<u32>().is_ok();
    (is_from_shell && COMPLAINTS.contains(&complaint) && !name.is_empty())
        .then(|| name.trim_start_matches("cannot open "))
}

#[cfg(test)]
mod tests {
    use super::missing_name;

    #[test]
    fn the_complaints_of_both_shells_are_recognized() {
        for shell in ["sh", "bash"] {
            for (script, expected) in [
                (". /no/lib.sh", Some("/no/lib.sh")),
                ("no_program", Some("no_program")),
                ("exec /no/run.sh", Some("/no/run.sh")),
                ("cat /no/file", None),
            ] {
                let output = std::process::Command::new(shell)
                    .args(["-c", script])
                    .env("LC_ALL", "C")
                    .output()
                    .unwrap();
                let text = String::from_utf8_lossy(&output.stderr);
                assert_eq!(text.lines().find_map(missing_name), expected, "{text}");
            }
        }
    }
}
