//! The timeline section of a run's page: the markup that the scripts fill, and the packed data.

use std::io::{BufWriter, IntoInnerError};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::write::ZlibEncoder;
use rebound_view::Timeline;

use crate::render::html::{HtmlPage, Markup, markup};
use crate::render::report::assets;
use crate::render::text::format::{grouped, instant};

/// The timeline's style sheet.
const STYLE: &str = include_str!("assets/run.css");

/// The timeline's scripts, in dependency order.
const SCRIPTS: [&str; 11] = [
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
];

/// Renders the section, or the reason that there is no timeline.
pub fn section(timeline: Result<&Timeline, &String>) -> Markup {
    match timeline {
        Ok(timeline) => {
            let left_out = match timeline.left_out {
                0 if timeline.window.from == 0 => Markup::default(),
                0 => markup!(
                    "<p class=\"note\">The diagram has {} events from {} on. Select an earlier part \
                     with --from.</p>\n",
                    grouped(u64::from(timeline.events.len())),
                    instant(timeline.window.from)
                ),
                omitted => markup!(
                    "<p class=\"note\">The diagram has {} events from {} on. {} more did not fit: \
                     select another part with --from and --until.</p>\n",
                    grouped(u64::from(timeline.events.len())),
                    instant(timeline.window.from),
                    grouped(omitted)
                ),
            };

            markup!(
                "<p class=\"note\" id=\"no-diagram\" hidden></p>\n\
                 <noscript><p class=\"note\">The diagram needs scripts. Findings and figures are \
                 below.</p></noscript>\n<details>\n\
                 <summary id=\"detail\">Step through the events</summary>\n{}{}</details>\n",
                Markup::fixed(include_str!("assets/diagram.html")),
                left_out
            )
        }
        Err(why) => markup!("<p class=\"note\">No diagram: {}</p>\n", why),
    }
}

/// Renders a page whose scripts draw `timelines`, each under the name of its behaviour.
pub fn page<'a>(
    title: &str,
    body: impl IntoIterator<Item = Markup>,
    timelines: impl Iterator<Item = (&'a str, &'a Timeline)>,
) -> String {
    let packed = timelines.map(|(name, timeline)| [name.to_owned(), pack(timeline)]);
    let packed: Vec<_> = packed.collect();
    let data = (!packed.is_empty()).then(|| serde_json::json!({ "pictures": packed }).to_string());
    let scripts = data.as_ref().map_or(&[][..], |_| &SCRIPTS);
    let page = HtmlPage {
        title,
        body: body.into_iter().collect(),
        data,
        styles: &[assets::STYLES, &[STYLE]].concat(),
        scripts: &[assets::SCRIPTS, scripts].concat(),
    };
    page.render()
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
