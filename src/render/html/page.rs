//! The page template: head, styles, data and scripts.

use super::anchors::link_headings;
use super::{Markup, markup};

/// The colours, fonts and layout of all pages.
const BASE_STYLE: &str = concat!(include_str!("palette.css"), include_str!("base.css"));

/// The parts of an HTML page.
pub struct HtmlPage<'a> {
    /// The text of `<title>`.
    pub title: &'a str,
    /// The content of `<main>`.
    pub body: Markup,
    /// JSON for the scripts, embedded in the element with the ID `data`.
    pub data: Option<String>,
    /// Style sheets in addition to the base style.
    pub styles: &'a [&'static str],
    /// Scripts, concatenated in this order into one scope.
    pub scripts: &'a [&'static str],
}

impl HtmlPage<'_> {
    /// Renders the HTML document.
    ///
    /// Its Content Security Policy forbids all network access, so opening a shared report contacts
    /// no server.
    pub fn render(&self) -> String {
        let fixed = |parts: &[&'static str]| -> Markup {
            parts.iter().map(|part| Markup::fixed(part)).collect()
        };
        let data = self.data.as_deref().map(|data| {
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
            link_headings(&self.body),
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
        let page = HtmlPage {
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
