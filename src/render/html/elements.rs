//! Small parts that pages share: the heading, a list of facts, a command to be copied.

use super::{Markup, markup};

/// The page's heading: its title, and below it a sentence.
pub fn heading(title: &str, below: &Markup) -> Markup {
    markup!(
        "<header>\n<h1>{}</h1>\n<p>{}</p>\n</header>\n",
        title,
        below
    )
}

/// The opening of a page: what limits the result, and the result.
pub fn answer(caveats: &[String], result: &str) -> Markup {
    markup!(
        "<div class=\"answer\">\n{}<p>{}</p>\n</div>\n",
        self::caveats(caveats),
        result
    )
}

/// Paragraphs that a reader must not overlook.
pub fn caveats(caveats: &[String]) -> Markup {
    let caveats = caveats.iter();
    caveats
        .map(|text| markup!("<p class=\"caveat\">{}</p>\n", text))
        .collect()
}

/// A list of names and values.
pub fn facts(facts: &[(&str, Markup)]) -> Markup {
    let facts = facts.iter();
    let facts: Markup = facts
        .map(|(name, value)| markup!("<dt>{}</dt><dd>{}</dd>\n", name, value))
        .collect();
    markup!("<dl class=\"facts\">\n{}</dl>\n", facts)
}

/// A command line, with a button that copies it where scripts run.
pub fn command(line: &str) -> Markup {
    markup!(
        "<span class=\"command\"><code>{0}</code><button type=\"button\" class=\"copy no-print\" \
         hidden aria-label=\"Copy: {0}\">Copy</button></span>",
        line
    )
}
