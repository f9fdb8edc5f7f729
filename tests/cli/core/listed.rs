//! `rebound report` of a folder of pages, and `--open`.

use crate::support::program::{CLEAN, Lab, SLOW};

/// Creates a page of each kind.
fn pages(lab: &Lab) {
    let pair = ["--versions", "8.0.0-rc1,merged"];
    for arguments in [
        &["report", SLOW, "--seed", "3"][..],
        &["report", CLEAN, "--seeds", "0..4", "--version", "merged"],
        &[&["report", SLOW, "--seeds", "0..2"][..], &pair].concat(),
    ] {
        let ended = lab.run(arguments);
        assert_eq!(ended.code, 0, "{arguments:?}: {}", ended.stderr);
    }
}

#[test]
fn pages_are_indexed_by_their_content_in_any_folder() {
    let lab = Lab::light();
    pages(&lab);
    lab.write("reports/out/notes.html", "<title>Somebody else's</title>");
    lab.write(
        "reports/out/earlier.html",
        "<meta name=\"generator\" content=\"rebound 0.1.0\">\n<title>An &amp; earlier one</title>",
    );
    std::fs::rename(lab.path("reports/out"), lab.path("moved")).expect("a moved folder");
    for _ in ["the first list", "one that replaces it"] {
        let ended = lab.run(&["report", "moved"]);
        assert_eq!(
            (ended.code, &*ended.stdout),
            (0, "wrote moved/index.html\n"),
            "{}",
            ended.stderr
        );
    }
    let list = lab.read("moved/index.html");
    for part in [
        "4 pages in this folder.",
        "<a href=\"handover%2Dslow%2D8%2E0%2E0%2Drc1%2Dseed%2D3%2Ehtml\">handover-slow under 8.0.0-rc1, \
         seed 3</a></th><td>run</td><td><span class=\"verdict flagged\">flagged by bounce, \
         connection-storm</span></td><td>3</td><td>8.0.0-rc1</td>",
        "<td>sweep</td><td><span class=\"verdict clean\">clean: 4 runs</span></td><td>0..4</td>\
         <td>merged</td>",
        "<td>compare</td><td>clean: merged</td><td>0..2</td>\
         <td>8.0.0-rc1, merged</td>",
        ">An &amp; earlier one</a></th>",
    ] {
        assert!(list.contains(part), "no {part} in {list}");
    }
    assert!(!list.contains("Somebody"), "{list}");
}

#[test]
fn a_folder_without_pages_is_reported() {
    let lab = Lab::light();
    lab.write("own/index.html", "<title>Mine</title>");
    let drawn = lab.run(&["report", CLEAN, "--out", "own/page.html"]);
    assert_eq!(drawn.code, 0, "{}", drawn.stderr);
    let refused = |arguments: &[&str], part: &str| {
        let ended = lab.run(&[&["report"], arguments].concat());
        assert_eq!(ended.code, 2, "{arguments:?}: {}", ended.stdout);
        assert!(
            ended.stderr.contains(part),
            "{arguments:?}: {}",
            ended.stderr
        );
    };
    refused(
        &["own"],
        "own/index.html already exists and is not a report index",
    );
    assert_eq!(lab.read("own/index.html"), "<title>Mine</title>");
    let ended = lab.run(&["report", "own", "--out", "own/list.html"]);
    assert_eq!(ended.code, 0, "{}", ended.stderr);
    refused(
        &["own", "--out", "list.html"],
        "expected --out in that folder, found list.html",
    );
    refused(&["own", "--seed", "1"], "--seed applies to a scenario");
    refused(&["own", "--from", "1s"], "--from applies to a scenario");
    lab.write("json/sweep.json", "{\"schema\": \"rebound.sweep/1\"}");
    refused(
        &["json"],
        "json has JSON results but no HTML pages to index: `rebound report json/sweep.json`",
    );
    lab.write("scenarios/page.html", &lab.read("own/page.html"));
    refused(&["scenarios"], "scenarios has both pages and scenarios (");
}

/// A fake browser records its arguments.
#[cfg(unix)]
#[test]
fn a_page_is_opened() {
    use crate::support::program::wait_until;
    use std::os::unix::fs::PermissionsExt;

    let lab = Lab::light();
    let seen = lab.path("seen");
    let browser = format!("#!/bin/sh\nprintf %s \"$1\" > '{}'\n", seen.display());
    lab.write("browser", &browser);
    let executable = std::fs::Permissions::from_mode(0o755);
    std::fs::set_permissions(lab.path("browser"), executable).expect("its own file");
    let open = |browser: &std::path::Path, more: &[&str]| {
        let arguments = [
            "report",
            CLEAN,
            "--seed",
            "1",
            "--out",
            "page.html",
            "--open",
        ];
        let mut command = lab.rebound(&[&arguments[..], more].concat());
        command.env("BROWSER", browser).output().expect("an end")
    };
    let ended = open(&lab.path("browser"), &[]);
    assert_eq!(ended.status.code(), Some(0), "{ended:?}");
    let page = lab.path("page.html").display().to_string();
    wait_until("the page is open", || {
        seen.is_file() && lab.read("seen") == page
    });

    let ended = open(&lab.path("none"), &[]);
    assert_eq!(ended.status.code(), Some(2), "{ended:?}");
    assert_eq!(ended.stdout, b"wrote page.html\n");
    let said = String::from_utf8_lossy(&ended.stderr);
    assert!(
        said.contains("page.html is written, but BROWSER cannot open it"),
        "{said}"
    );
    let ended = open(&lab.path("browser"), &["--format", "json"]);
    assert_eq!(ended.status.code(), Some(2), "{ended:?}");
    let said = String::from_utf8_lossy(&ended.stderr);
    assert!(said.contains("leave it out with --format json"), "{said}");
}
