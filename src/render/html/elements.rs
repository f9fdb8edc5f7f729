//! Small HTML elements shared by all pages.

use rebound_sim::results::Verdict;

use super::markup::ToMarkup;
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

/// Renders [`prose`] as a paragraph.
pub fn paragraph(text: &str) -> Markup {
    markup!("<p>{}</p>\n", prose(text))
}

/// Renders a [`paragraph`] for each of `texts`.
pub fn paragraphs(texts: &[String]) -> Markup {
    texts.iter().map(|text| paragraph(text)).collect()
}

/// Renders `text` as code.
pub fn code(text: &str) -> Markup {
    markup!("<code>{}</code>", text)
}

/// Renders lines as they are.
pub fn quotation(text: &str) -> Markup {
    markup!(
        "<pre class=\"quotation\">{}</pre>\n",
        Markup::joined(text.lines(), "\n")
    )
}

/// Renders `text` in the colour of `verdict`.
pub fn verdict(verdict: Verdict, text: &str) -> Markup {
    markup!("<span class=\"verdict {}\">{}</span>", verdict.name(), text)
}

/// Renders `body`, folded below `summary`.
pub fn details(summary: &str, body: &Markup) -> Markup {
    markup!(
        "<details>\n<summary>{}</summary>\n{}</details>\n",
        summary,
        body
    )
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
pub fn facts(facts: &[(&str, impl ToMarkup)]) -> Markup {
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
