//! The diagram of a run in its page: the frame that the scripts fill, and the packed picture.

use std::io::{BufWriter, IntoInnerError};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::write::ZlibEncoder;
use rebound_view::Picture;

use crate::render::html::{Markup, markup};
use crate::render::text::format::{grouped, instant};

/// Styles of the diagram.
pub const STYLE: &str = include_str!("assets/run.css");

/// The scripts of the diagram, in the order in which they build on each other.
pub const SCRIPTS: [&str; 11] = [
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

/// The frame; the static markup is the same for every run.
pub fn section(picture: Result<&Picture, &String>) -> Markup {
    match picture {
        Ok(picture) => {
            let left_out = match picture.left_out {
                0 => Markup::default(),
                n => markup!(
                    "<p class=\"note\">The diagram has {} events from {} on. {} more happened: \
                     --from and --until choose another part.</p>\n",
                    grouped(u64::from(picture.events.len())),
                    instant(picture.window.from),
                    grouped(n)
                ),
            };
            markup!(
                "<p class=\"note\" id=\"no-diagram\" hidden></p>\n\
                 <noscript><p class=\"note\">The diagram needs scripts. Findings and figures are \
                 below.</p></noscript>\n{}{}",
                Markup::fixed(include_str!("assets/diagram.html")),
                left_out
            )
        }
        Err(why) => markup!("<p class=\"note\">No diagram: {}</p>\n", why),
    }
}

/// The pictures as scripts read them, each with its behaviour.
pub fn data<'a>(pictures: impl Iterator<Item = (&'a str, &'a Picture)>) -> String {
    let pictures = pictures.map(|(name, picture)| [name.to_owned(), packed(picture)]);
    serde_json::json!({ "pictures": pictures.collect::<Vec<_>>() }).to_string()
}

/// A picture as JSON, deflated, in base64.
fn packed(picture: &Picture) -> String {
    let encoder = ZlibEncoder::new(Vec::new(), Compression::default());
    // The JSON of so many events would take hundreds of megabytes.
    let mut packing = BufWriter::new(encoder);
    serde_json::to_writer(&mut packing, picture).expect("columns of numbers and texts are JSON");
    let encoder = packing.into_inner().map_err(IntoInnerError::into_error);
    let deflated = encoder
        .and_then(ZlibEncoder::finish)
        .expect("memory can be written");
    STANDARD.encode(deflated)
}
