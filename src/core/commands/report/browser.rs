//! `rebound report --open`: opens a page in the browser.

use std::path::Path;

use crate::exit::Failure;

/// Opens a page with the program that `BROWSER` names, or else with the system's.
///
/// # Errors
/// If no program is found, or it cannot open the page.
pub fn open(page: &Path) -> Result<(), Failure> {
    let named = std::env::var("BROWSER")
        .ok()
        .filter(|name| !name.is_empty());
    let full = std::path::absolute(page).unwrap_or_else(|_| page.to_owned());
    let opened = match &named {
        Some(browser) => open::with_detached(&full, browser),
        None => open::that_detached(&full),
    };
    opened.map_err(|error| {
        let shown = page.display();
        Failure::usage(match named {
            Some(browser) => format!(
                "{shown} is written, but BROWSER cannot open it: {browser}: {error}; expected the \
                 name of a program"
            ),
            None => format!(
                "{shown} is written, but no program here opens it: name a browser in the variable \
                 BROWSER, or open it yourself"
            ),
        })
    })
}
