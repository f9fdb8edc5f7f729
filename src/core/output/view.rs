//! The format and the amount of detail for which a result builds its document.

use super::Style;

/// The format in which a document is read.
#[derive(Copy, Clone, PartialEq, Eq)]
pub enum ReportMedium {
    Terminal,
    Markdown,
    Page,
}

/// A medium, with the output options that shape a document.
#[derive(Copy, Clone)]
pub struct ReportView {
    pub medium: ReportMedium,
    pub is_quiet: bool,
    pub is_verbose: bool,
    pub is_coloured: bool,
}

impl ReportView {
    pub const PAGE: ReportView = ReportView {
        medium: ReportMedium::Page,
        is_quiet: false,
        is_verbose: true,
        is_coloured: false,
    };

    pub const SUMMARY: ReportView = ReportView {
        medium: ReportMedium::Markdown,
        ..ReportView::PAGE
    };

    /// Returns the view with the detail that a terminal has by default.
    pub fn brief(self) -> ReportView {
        ReportView {
            is_quiet: false,
            is_verbose: false,
            ..self
        }
    }

    pub fn is_terminal(self) -> bool {
        self.medium == ReportMedium::Terminal
    }

    pub fn is_page(self) -> bool {
        self.medium == ReportMedium::Page
    }

    /// Returns `text` in `style`, or unchanged without colours.
    pub fn paint(self, style: Style, text: &str) -> String {
        if self.is_coloured {
            style.apply(text)
        } else {
            text.to_owned()
        }
    }
}
