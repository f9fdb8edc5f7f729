//! Anchors for headings: each `h2` and `h3` gets a readable ID and links to itself.
//!
//! This is a pass over the finished body, because a heading cannot choose its ID where it is written:
//! the ID depends on the preceding `h2` and must differ from every other ID, even a later one. Some
//! headings also come from static assets. [`Markup`] escapes all text, so text cannot fake a tag.

use std::collections::BTreeSet;

use super::{Markup, markup};

/// The maximum length of a heading's slug, in characters.
const MAX_SLUG_CHARS: usize = 80;

/// The IDs that the page template uses.
const RESERVED_IDS: [&str; 2] = ["main", "data"];

/// Turns every `h2` and `h3` of `body` into a link to itself, adding an ID where there is none.
///
/// An `h3`'s ID is prefixed with that of its `h2`, so it stays stable when other sections are
/// added.
pub fn link_headings(body: &Markup) -> Markup {
    let body = body.as_str();
    let mut taken: BTreeSet<String> = RESERVED_IDS.map(str::to_owned).into();
    taken.extend(element_ids(body).map(str::to_owned));
    let mut linked = Markup::default();
    let mut section = String::new();
    let mut rest = body;
    while let Some(heading) = HtmlHeading::next(rest) {
        let name = slugify(heading.content);
        let id = match element_ids(heading.attributes).next() {
            Some(id) => id.to_owned(),
            None => {
                let name = match heading.level {
                    3 if !section.is_empty() => format!("{section}-{name}"),
                    _ => name,
                };
                unique_id(name, &mut taken)
            }
        };
        linked.push(Markup::from_slice(&rest[..heading.from]));
        linked.push(heading.render_with_link(&id));
        if heading.level == 2 {
            section = id;
        }
        rest = &rest[heading.to..];
    }
    linked.push(Markup::from_slice(rest));
    linked
}

/// Returns the ID of an `h2` with this text, assuming that no other heading has it.
pub fn anchor(words: &str) -> String {
    slugify(markup!("{}", words).as_str())
}

/// Returns the words of a heading's markup in lower case, joined by hyphens.
fn slugify(heading: &str) -> String {
    let mut name = String::new();
    let mut rest = heading;
    while let Some(char) = rest.chars().next() {
        // Skip tags and entities.
        let end = match char {
            '<' => rest.find('>'),
            '&' => rest.find(';'),
            _ => None,
        };
        match end {
            Some(end) => rest = &rest[end + 1..],
            None => {
                rest = &rest[char.len_utf8()..];
                if char.is_alphanumeric() {
                    name.extend(char.to_lowercase());
                    continue;
                }
            }
        }

        // Anything but a letter or a digit separates words.
        if !name.is_empty() && !name.ends_with('-') {
            name.push('-');
        }
    }

    let name: String = name.chars().take(MAX_SLUG_CHARS).collect();
    match name.trim_end_matches('-') {
        "" => "section".to_owned(),
        name => name.to_owned(),
    }
}

/// An `h2` or `h3` element in generated markup.
struct HtmlHeading<'a> {
    /// Two or three.
    level: u32,
    /// The byte offset of its start.
    from: usize,
    /// The byte offset just past its end.
    to: usize,
    attributes: &'a str,
    content: &'a str,
}

impl<'a> HtmlHeading<'a> {
    /// Finds the first heading in `html`.
    fn next(html: &'a str) -> Option<HtmlHeading<'a>> {
        let mut tags = html.match_indices("<h");
        let (from, level) = tags.find_map(|(from, tag)| {
            let level = html[from + tag.len()..].chars().next()?.to_digit(10)?;
            (2..=3).contains(&level).then_some((from, level))
        })?;
        let attributes_start = from + "<h2".len();
        let open = attributes_start + html[attributes_start..].find('>')?;
        let close = open + html[open..].find("</h")?;
        Some(HtmlHeading {
            level,
            from,
            to: close + html[close..].find('>')? + 1,
            attributes: &html[attributes_start..open],
            content: &html[open + 1..close],
        })
    }

    fn render_with_link(&self, id: &str) -> Markup {
        let attributes = match element_ids(self.attributes).next() {
            Some(_) => Markup::from_slice(self.attributes),
            None => markup!(" id=\"{}\"{}", id, Markup::from_slice(self.attributes)),
        };
        markup!(
            "<h{0}{1}><a class=\"anchor\" href=\"#{2}\">{3}</a></h{0}>",
            self.level,
            attributes,
            id,
            Markup::from_slice(self.content)
        )
    }
}

/// Returns the IDs in `html`. Text cannot fake one, because its quotes are escaped.
fn element_ids(html: &str) -> impl Iterator<Item = &str> {
    let found = html.split(" id=\"").skip(1);
    found.filter_map(|rest| rest.split('"').next())
}

/// Reserves and returns the first unused one of `name`, `name-2`, `name-3` and so on.
fn unique_id(name: String, taken: &mut BTreeSet<String>) -> String {
    let others = (2_u64..).map(|number| format!("{name}-{number}"));
    let mut names = std::iter::once(name.clone()).chain(others);
    let unique_id = names.find(|name| !taken.contains(name)).unwrap_or(name);
    taken.insert(unique_id.clone());
    unique_id
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_heading_leads_to_itself_and_no_two_have_one_id() {
        let body = Markup::fixed(
            "<h2>Findings</h2><p id=\"when-seeds-differ\"></p>\
             <h3 class=\"x\">At 1.5s &amp; <i>later</i></h3><h2 id=\"own\">Else</h2><h3>Findings</h3>\
             <h2>Findings</h2><h2>When seeds differ</h2><h4>No</h4>",
        );
        let link = |id: &str, rest: &str| format!("<a class=\"anchor\" href=\"#{id}\">{rest}</a>");
        let expected = [
            format!("<h2 id=\"findings\">{}</h2>", link("findings", "Findings")),
            "<p id=\"when-seeds-differ\"></p>".to_owned(),
            format!(
                "<h3 id=\"findings-at-1-5s-later\" class=\"x\">{}</h3>",
                link("findings-at-1-5s-later", "At 1.5s &amp; <i>later</i>")
            ),
            format!("<h2 id=\"own\">{}</h2>", link("own", "Else")),
            format!(
                "<h3 id=\"own-findings\">{}</h3>",
                link("own-findings", "Findings")
            ),
            format!(
                "<h2 id=\"findings-2\">{}</h2>",
                link("findings-2", "Findings")
            ),
            format!(
                "<h2 id=\"when-seeds-differ-2\">{}</h2>",
                link("when-seeds-differ-2", "When seeds differ")
            ),
            "<h4>No</h4>".to_owned(),
        ];
        assert_eq!(link_headings(&body).into_text(), expected.concat());
    }

    #[test]
    fn any_words_have_an_id() {
        for (words, id) in [
            ("Größe, 2", "größe-2"),
            ("…", "section"),
            ("a & b", "a-b"),
            ("<b> & b; c", "b-b-c"),
        ] {
            assert_eq!(anchor(words), id);
        }
        assert_eq!(anchor(&"x".repeat(500)).len(), MAX_SLUG_CHARS);
    }
}
