//! The timeline section of a run's page: the markup that the scripts fill, and the packed data.

use std::io::Write;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::write::ZlibEncoder;
use maud::{PreEscaped, html};
use rebound_view::{TimeWindow, Timeline};

use super::capture::RunPageData;
use crate::render::document::{Document, figure, paragraph};
use crate::render::html::HtmlPage;
use crate::render::text::format::instant;

/// The timeline's style sheet.
const STYLE: &str = include_str!("assets/run.css");

/// The timeline's scripts, in dependency order.
const SCRIPT: &str = concat!(
    include_str!("assets/time.js"),
    include_str!("assets/decode.js"),
    include_str!("assets/lanes.js"),
    include_str!("assets/filter.js"),
    include_str!("assets/link.js"),
    include_str!("assets/draw.js"),
    include_str!("assets/pick.js"),
    include_str!("assets/panel.js"),
    include_str!("assets/load.js"),
    include_str!("assets/beside.js"),
    include_str!("assets/main.js"),
);

/// Renders the link with which a keyboard skips to the timeline.
pub fn skip_link() -> Document {
    figure(html! { a.skip href="#detail" { "To the diagram" } })
}

/// Renders the section, or the reason that there is no timeline.
pub fn section(run: &RunPageData) -> Document {
    let note = |text: String| paragraph(text).classed("note");
    let details = match &run.details {
        Ok(details) => details,
        Err(why) => return note(format!("No diagram: {why}")),
    };

    let Timeline { window, end, .. } = details.timeline;
    let mut notes = Document::default();
    if window != TimeWindow::WHOLE {
        notes += note(format!(
            "The timeline covers {} to {}. `rebound report` selects another part with `--from` \
             and `--until`.",
            instant(window.from),
            instant(window.until.map_or(end, |until| until.min(end)))
        ));
    }
    if let Some(focus) = &details.focus {
        notes += note(format!(
            "{} share one lane, and their similar events one row. `rebound replay` with \
             `--node NAME` shows one of them.",
            focus.name_others()
        ));
    }

    figure(html! {
        p.note id="no-diagram" hidden {}
        noscript { p.note { "The diagram needs scripts. Findings and figures are below." } }
        details {
            summary id="detail" { "Step through the events" }
            (notes.html())
            (PreEscaped(include_str!("assets/diagram.html")))
        }
    })
}

/// Returns a page whose scripts draw `timelines`, each under the name of its behaviour.
pub fn page<'a>(
    title: String,
    body: Document,
    timelines: impl Iterator<Item = (&'a str, &'a Timeline)>,
) -> HtmlPage {
    let packed = timelines.map(|(name, timeline)| [name.to_owned(), pack(timeline)]);
    let packed: Vec<_> = packed.collect();
    let data = (!packed.is_empty()).then(|| serde_json::json!({ "pictures": packed }).to_string());
    HtmlPage {
        title,
        body,
        metadata: None,
        style: STYLE,
        script: data.as_ref().map_or("", |_| SCRIPT),
        data,
    }
}

/// Deflates a timeline, and encodes it in base64.
fn pack(timeline: &Timeline) -> String {
    // The default level takes longer than the run.
    let mut encoder = ZlibEncoder::new(Vec::new(), Compression::fast());
    let written = encoder.write_all(&timeline.encode());
    let deflated = written.and_then(|()| encoder.finish());
    STANDARD.encode(deflated.expect("memory can be written"))
}
