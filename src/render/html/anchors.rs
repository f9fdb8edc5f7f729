//! Headings that can be linked to: each has an id that says what it is about, and leads to itself.

use std::collections::BTreeSet;

use super::{Markup, markup};

/// The longest id made of one heading, in characters.
const LONGEST: usize = 80;

/// Ids of the page's frame.
const FRAME: [&str; 2] = ["main", "data"];

/// Makes every h2 and h3 in a page's body a link to itself, and gives it an id if it has none. The id of
/// an h3 begins with that of the h2 above it, so that it stays the same when other sections are added.
pub fn linked(body: &Markup) -> Markup {
    let body = body.text();
    let mut taken: BTreeSet<String> = FRAME.map(str::to_owned).into();
    taken.extend(ids(body).map(str::to_owned));
    let mut linked = Markup::default();
    let mut section = String::new();
    let mut rest = body;
    while let Some(heading) = Heading::next(rest) {
        let name = named(heading.content);
        let id = match ids(heading.attributes).next() {
            Some(id) => id.to_owned(),
            None => {
                let name = match heading.level {
                    3 if !section.is_empty() => format!("{section}-{name}"),
                    _ => name,
                };
                free(name, &mut taken)
            }
        };
        linked.push(Markup::cut(&rest[..heading.from]));
        linked.push(heading.linked(&id));
        if heading.level == 2 {
            section = id;
        }
        rest = &rest[heading.to..];
    }
    linked.push(Markup::cut(rest));
    linked
}

/// The id of a second heading of these words, if no other has it.
pub fn anchor(words: &str) -> String {
    named(markup!("{}", words).text())
}

fn named(heading: &str) -> String {
    let mut name = String::new();
    let mut rest = heading;
    while let Some(char) = rest.chars().next() {
        // Neither tags nor entities are words.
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
        if !name.is_empty() && !name.ends_with('-') {
            name.push('-');
        }
    }
    let name: String = name.chars().take(LONGEST).collect();
    match name.trim_end_matches('-') {
        "" => "section".to_owned(),
        name => name.to_owned(),
    }
}

/// A heading in markup that pages are made of.
struct Heading<'a> {
    /// Two or three.
    level: u32,
    /// Where it begins.
    from: usize,
    /// Behind its end.
    to: usize,
    attributes: &'a str,
    content: &'a str,
}

impl<'a> Heading<'a> {
    /// The first one in `html`.
    fn next(html: &'a str) -> Option<Heading<'a>> {
        let mut tags = html.match_indices("<h");
        let (from, level) = tags.find_map(|(from, tag)| {
            let level = html[from + tag.len()..].chars().next()?.to_digit(10)?;
            (2..=3).contains(&level).then_some((from, level))
        })?;
        let begun = from + "<h2".len();
        let open = begun + html[begun..].find('>')?;
        let close = open + html[open..].find("</h")?;
        Some(Heading {
            level,
            from,
            to: close + html[close..].find('>')? + 1,
            attributes: &html[begun..open],
            content: &html[open + 1..close],
        })
    }

    fn linked(&self, id: &str) -> Markup {
        let attributes = match ids(self.attributes).next() {
            Some(_) => Markup::cut(self.attributes),
            None => markup!(" id=\"{}\"{}", id, Markup::cut(self.attributes)),
        };
        markup!(
            "<h{0}{1}><a class=\"anchor\" href=\"#{2}\">{3}</a></h{0}>",
            self.level,
            attributes,
            id,
            Markup::cut(self.content)
        )
    }
}

/// The ids in some markup. No text has one: its quotes are escaped.
fn ids(html: &str) -> impl Iterator<Item = &str> {
    let found = html.split(" id=\"").skip(1);
    found.filter_map(|rest| rest.split('"').next())
}

/// `name`, or the first of `name-2`, `name-3` and so on that nothing has.
fn free(name: String, taken: &mut BTreeSet<String>) -> String {
    let others = (2_u64..).map(|number| format!("{name}-{number}"));
    let mut names = std::iter::once(name.clone()).chain(others);
    let free = names.find(|name| !taken.contains(name)).unwrap_or(name);
    taken.insert(free.clone());
    free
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
        assert_eq!(linked(&body).into_text(), expected.concat());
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
        assert_eq!(anchor(&"x".repeat(500)).len(), LONGEST);
    }
}
