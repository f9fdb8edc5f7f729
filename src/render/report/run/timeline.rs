//! The timeline section of a run's page: the markup that the scripts fill, and the packed data.

use std::io::{BufWriter, IntoInnerError};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::write::ZlibEncoder;
use maud::{PreEscaped, html};
use rebound_view::Timeline;

use super::capture::RunPageData;
use crate::render::document::{Document, figure, paragraph};
use crate::render::html::HtmlPage;
use crate::render::text::format::{grouped, instant};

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

    let timeline = &details.timeline;
    let events = grouped(u64::from(timeline.events.len()));
    let extent = format!(
        "The diagram has {events} events from {} on.",
        instant(timeline.window.from)
    );
    let mut notes = match timeline.left_out {
        0 if timeline.window.from == 0 => Document::default(),
        0 => note(format!("{extent} Select an earlier part with --from.")),
        omitted => note(format!(
            "{extent} {} more did not fit: select another part with --from and --until.",
            grouped(omitted)
        )),
    };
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
            (PreEscaped(include_str!("assets/diagram.html")))
            (notes.html())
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

/// Encodes a timeline as JSON, then zlib, then base64.
fn pack(timeline: &Timeline) -> String {
    let encoder = ZlibEncoder::new(Vec::new(), Compression::default());
    // Compress while serializing: the JSON alone can take hundreds of megabytes.
    let mut writer = BufWriter::new(encoder);
    serde_json::to_writer(&mut writer, timeline).expect("columns of numbers and texts are JSON");
    let encoder = writer.into_inner().map_err(IntoInnerError::into_error);
    let deflated = encoder
        .and_then(ZlibEncoder::finish)
        .expect("memory can be written");
    STANDARD.encode(deflated)
}
