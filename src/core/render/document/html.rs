//! The writer of documents as HTML. `maud` escapes all markup, and `escape` all control characters.

use std::collections::BTreeSet;

use itertools::Itertools;
use maud::{Markup, html};
use rebound_sim::scenario::escape;

use super::rich_text::split_at_code;
use super::{Block, Cell, Document, HeadingLevel, ListMarker, RichText, Table, figure};
use crate::output::{Style, sanitize};
use crate::render::text::table::TextAlign;

/// The maximum length of a heading's ID, in characters.
const MAX_ID_CHARS: usize = 80;

/// The IDs that the page template uses.
const RESERVED_IDS: [&str; 2] = ["main", "data"];

impl Document {
    pub fn html(&self) -> Markup {
        HtmlWriter::new().document(self)
    }

    /// Returns links to its sections, for a page that has no heading above them but its title.
    pub fn contents(&self) -> Document {
        let mut writer = HtmlWriter::new();
        writer.document(self);
        figure(html! {
            nav.contents aria-label="Contents" { ul {
                @for (id, name) in &writer.sections {
                    li { a href={ "#" (id) } { (prose(name)) } }
                }
            } }
        })
    }
}

/// The state that gives each heading of a page a unique ID.
struct HtmlWriter {
    ids: BTreeSet<String>,
    /// The ID and the name of each section so far.
    sections: Vec<(String, String)>,
}

impl HtmlWriter {
    fn new() -> HtmlWriter {
        HtmlWriter {
            ids: RESERVED_IDS.map(str::to_owned).into(),
            sections: Vec::new(),
        }
    }

    fn document(&mut self, document: &Document) -> Markup {
        let blocks = document.flattened();
        let is_same_kind = |block: &&Block, next: &&Block| {
            std::mem::discriminant(*block) == std::mem::discriminant(*next)
        };
        html! {
            @for alike in blocks.chunk_by(is_same_kind) {
                @let body = html! { @for block in alike { (self.block(block)) } };
                @if matches!(alike[0], Block::Fact { .. }) {
                    dl.facts { (body) } "\n"
                } @else if matches!(alike[0], Block::Item(ListMarker::Number(_), _)) {
                    ol { (body) } "\n"
                } @else if matches!(alike[0], Block::Item(..)) {
                    ul { (body) } "\n"
                } @else {
                    (body)
                }
            }
        }
    }

    fn block(&mut self, block: &Block) -> Markup {
        match block {
            Block::Gap | Block::Indented(..) | Block::Alternative { .. } => Markup::default(),
            Block::Heading(HeadingLevel::Title, text) => html! { h1 { (spans(text, literal)) } },
            Block::Heading(HeadingLevel::Section, text) => {
                let id = self.reserve_id(&text.plain());
                self.sections.push((id.clone(), text.plain()));
                html! { "\n" h2 id=(id) { a.anchor href={ "#" (id) } { (spans(text, prose)) } } }
            }
            Block::Heading(HeadingLevel::Subsection, text) => {
                // The section's ID keeps this one stable when other sections are added.
                let section = self.sections.last().map_or("", |(id, _)| id);
                let id = self.reserve_id(&format!("{section} {}", text.plain()));
                html! { "\n" h3 id=(id) { a.anchor href={ "#" (id) } { (spans(text, prose)) } } }
            }
            Block::Paragraph(text, _) => html! { p { (spans(text, prose)) } "\n" },
            Block::Command(text) => html! {
                p.command { code { (escape(text)) } (copy_button(text)) } "\n"
            },
            Block::Lines(text) => html! { pre.quotation { (sanitize::lines(text, &[])) } "\n" },
            Block::Script(text) => {
                // A script with escaped characters would not do the same.
                let shown = sanitize::lines(text, &[]);
                html! {
                    div.script {
                        pre.quotation { (shown) }
                        @if shown == **text { (copy_button("the script")) }
                    }
                    "\n"
                }
            }
            Block::Fact { label, value, .. } => html! {
                dt { (escape(label.plain().trim())) } dd { (self.document(value)) }
            },
            Block::Item(_, body) => html! { li { (self.document(body)) } },
            Block::Table(table) => table.html(),
            Block::Figure(markup) => html! { (markup) "\n" },
            Block::Folded(summary, body) => html! {
                details { summary { (escape(summary)) } (self.document(body)) } "\n"
            },
            Block::Classed(class, body) => {
                html! { div class=(class) { (self.document(body)) } "\n" }
            }
        }
    }

    /// Reserves the first unused one of `name`, `name-2`, `name-3` and so on.
    fn reserve_id(&mut self, words: &str) -> String {
        let name = anchor(words);
        let mut id = name.clone();
        let mut number = 1;
        while !self.ids.insert(id.clone()) {
            number += 1;
            id = format!("{name}-{number}");
        }
        id
    }
}

/// Returns the ID of a section with this heading, assuming that no earlier one has it.
pub fn anchor(heading: &str) -> String {
    let words = heading.split(|char: char| !char.is_alphanumeric());
    let name = words.filter(|word| !word.is_empty()).join("-");
    if name.is_empty() {
        return "section".to_owned();
    }
    name.to_lowercase().chars().take(MAX_ID_CHARS).collect()
}

/// Renders a button that copies the element before it. It appears only if scripts are enabled.
fn copy_button(what: &str) -> Markup {
    html! {
        button.copy.no-print type="button" hidden aria-label={ "Copy: " (escape(what)) } { "Copy" }
    }
}

fn literal(text: &str) -> Markup {
    html! { (escape(text)) }
}

/// Renders sentences in which backticks enclose names or code.
pub fn prose(mut text: &str) -> Markup {
    let mut pairs = Vec::new();
    while let Some([plain, code, rest]) = split_at_code(text) {
        pairs.push((plain, code));
        text = rest;
    }
    html! {
        @for (plain, quoted) in pairs { (escape(plain)) code { (escape(quoted)) } }
        (escape(text))
    }
}

fn spans(text: &RichText, render: fn(&str) -> Markup) -> Markup {
    html! {
        @for span in &text.0 {
            @let words = styled(span.style, render(&span.words));
            @if span.link.is_some() || span.id.is_some() {
                a id=[&span.id] href=[&span.link] { (words) }
            } @else {
                (words)
            }
            @if span.is_command && let Some(["", command, ""]) = split_at_code(&span.words) {
                (copy_button(command))
            }
        }
    }
}

fn styled(style: Option<Style>, words: Markup) -> Markup {
    let class = match style {
        None => return words,
        Some(Style::Bold) => return html! { strong { (words) } },
        Some(Style::Good) => "verdict clean",
        Some(Style::Bad) => "verdict flagged",
        Some(Style::Warning) => "verdict inconclusive",
        Some(Style::Faint) => "faint",
    };
    html! { span class=(class) { (words) } }
}

impl Table {
    /// Renders it in a region that scrolls, which must be reachable by keyboard and have a name.
    fn html(&self) -> Markup {
        let class = |column: usize| {
            let is_number = matches!(self.columns.get(column), Some((_, TextAlign::Right)));
            is_number.then_some("number")
        };
        html! {
            div.scroll tabindex="0" role="group" aria-label=(escape(&self.caption)) {
                table class=[self.class] {
                    caption { (escape(&self.caption)) }
                    thead { tr {
                        @for (column, (head, _)) in self.columns.iter().enumerate() {
                            @if head.is_empty() {
                                td {}
                            } @else {
                                th scope="col" class=[class(column)] { (escape(head)) }
                            }
                        }
                    } }
                    tbody { @for row in &self.rows {
                        "\n" tr { @for (column, cell) in row.iter().enumerate() {
                            @if row.len() == 1 {
                                th colspan=(self.columns.len()) { (cell.html()) }
                            } @else if column == 0 {
                                th scope="row" class=[class(0)] data-key=[cell.key] { (cell.html()) }
                            } @else {
                                td class=[class(column)] data-key=[cell.key] { (cell.html()) }
                            }
                        } }
                    } }
                }
            }
            "\n"
        }
    }
}

impl Cell {
    fn html(&self) -> Markup {
        html! {
            @for (index, line) in self.lines.iter().enumerate() {
                @if index > 0 { br; }
                (spans(line, literal))
            }
            @if let Some(percent) = self.bar {
                span.bar style={ "width:" (percent) "%" } aria-hidden="true" {}
            }
        }
    }
}
