//! The frame of every page: head, colours, data, scripts.

use super::anchors::linked;
use super::{Markup, markup};

/// Colours, type and what all pages have in common.
const BASE_STYLE: &str = include_str!("base.css");

/// A page to be written.
pub struct Page<'a> {
    /// The window's title.
    pub title: &'a str,
    /// The content of `<main>`.
    pub body: Markup,
    /// What scripts read: JSON, found as the text of the element `data`.
    pub data: Option<String>,
    /// Styles beyond the common ones.
    pub styles: &'a [&'static str],
    /// Scripts, run in this order, each in a scope of its own only if it makes one.
    pub scripts: &'a [&'static str],
}

impl Page<'_> {
    /// The whole file.
    ///
    /// Its policy forbids the page to load anything, so that a report can be passed on and opened
    /// anywhere, and tells nobody that it was.
    pub fn render(&self) -> String {
        let fixed = |parts: &[&'static str]| -> Markup {
            parts.iter().map(|part| Markup::fixed(part)).collect()
        };
        let data = self.data.as_deref().map_or(Markup::default(), |data| {
            markup!(
                "<script type=\"application/json\" id=\"data\">{}</script>\n",
                Markup::data(data)
            )
        });
        markup!(
            "<!doctype html>\n\
             <html lang=\"en\">\n\
             <head>\n\
             <meta charset=\"utf-8\">\n\
             <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
             <meta name=\"color-scheme\" content=\"light dark\">\n\
             <meta name=\"generator\" content=\"rebound {}\">\n\
             <meta http-equiv=\"Content-Security-Policy\" content=\"default-src 'none'; \
             style-src 'unsafe-inline'; script-src 'unsafe-inline'; img-src data:\">\n\
             <title>{}</title>\n\
             <style>\n{}{}</style>\n\
             </head>\n\
             <body>\n\
             <main id=\"main\">\n{}</main>\n\
             <footer class=\"faint\">rebound {}</footer>\n\
             {}<script>\n\"use strict\";\n{}</script>\n\
             </body>\n\
             </html>\n",
            env!("CARGO_PKG_VERSION"),
            self.title,
            Markup::fixed(BASE_STYLE),
            fixed(self.styles),
            linked(&self.body),
            env!("CARGO_PKG_VERSION"),
            data,
            fixed(self.scripts)
        )
        .into_text()
    }
}

/// Returns a rendered page with `notice` above its content.
pub fn with_notice(page: &str, notice: &str) -> String {
    const MAIN: &str = "<main id=\"main\">\n";
    let notice = markup!("<p class=\"note\" role=\"note\">{}</p>\n", notice).into_text();
    page.replacen(MAIN, &format!("{MAIN}{notice}"), 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_title_cannot_leave_its_element_and_nothing_may_be_loaded() {
        let page = Page {
            title: "</title><script>alert(1)</script>",
            body: Markup::default(),
            data: Some("{\"a\":\"</script>\"}".to_owned()),
            styles: &[],
            scripts: &[],
        };
        let html = page.render();
        assert!(!html.contains("<script>alert"), "{html}");
        assert!(!html.contains("\"</script>"), "{html}");
        assert!(html.contains("default-src 'none'"), "{html}");
    }
}
