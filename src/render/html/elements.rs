//! Small HTML elements shared by all pages.

use super::{Markup, markup};
use crate::render::text::format::split_at_code;

/// Renders sentences in which backticks enclose names or code.
pub fn prose(mut text: &str) -> Markup {
    let mut html = Markup::default();
    while let Some([plain, code, rest]) = split_at_code(text) {
        html.push(markup!("{}<code>{}</code>", plain, code));
        text = rest;
    }
    markup!("{}{}", html, text)
}

/// Renders the page title with a subtitle.
pub fn heading(title: &str, below: &Markup) -> Markup {
    markup!(
        "<header>\n<h1>{}</h1>\n<p>{}</p>\n</header>\n",
        title,
        below
    )
}

/// Renders the box at the top of a page: the caveats, then the result.
pub fn answer(caveats: &[String], result: &str) -> Markup {
    markup!(
        "<div class=\"answer\">\n{}<p>{}</p>\n</div>\n",
        self::caveats(caveats),
        prose(result)
    )
}

/// Renders highlighted warning paragraphs.
pub fn caveats(caveats: &[String]) -> Markup {
    let caveats = caveats.iter();
    caveats
        .map(|text| markup!("<p class=\"caveat\">{}</p>\n", prose(text)))
        .collect()
}

/// Renders a definition list.
pub fn facts(facts: &[(&str, Markup)]) -> Markup {
    let facts = facts.iter();
    let facts: Markup = facts
        .map(|(name, value)| markup!("<dt>{}</dt><dd>{}</dd>\n", name, value))
        .collect();
    markup!("<dl class=\"facts\">\n{}</dl>\n", facts)
}

/// Renders a command line. Its copy button appears only if scripts are enabled.
pub fn command(line: &str) -> Markup {
    markup!(
        "<span class=\"command\"><code>{0}</code><button type=\"button\" class=\"copy no-print\" \
         hidden aria-label=\"Copy: {0}\">Copy</button></span>",
        line
    )
}

/// Renders a section with a heading.
pub fn section(title: &str, body: &Markup) -> Markup {
    markup!("<section>\n<h2>{}</h2>\n{}</section>\n", title, body)
}
