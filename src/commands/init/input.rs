//! Reading of an input file, and recognition of its format by content.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use rebound_sim::scenario::decode_text;

use super::catalog::is_known;
use super::cluster_nodes::{self, ClusterNodesEntry};
use super::config_get;
use super::directive::{self, ConfigDirective, InputLine, InputLineError};
use super::info::InfoOutput;
use super::report::InitInputFormat;
use crate::arguments::stdin;

/// The size of the largest input. The stock `valkey.conf` has about 130 KB.
const MAX_BYTES: usize = 4 << 20;

const EXPECTED: &str = "expected valkey.conf, redis.conf, sentinel.conf, nodes.conf, or the \
                        output of CLUSTER NODES, INFO or CONFIG GET *";

/// A parsed input.
pub struct InitInput {
    /// The name in messages.
    pub file: String,
    pub format: InitInputFormat,
    pub content: InitInputContent,
}

/// The content of an input. Several formats have the same kind of content.
pub enum InitInputContent {
    Server(Vec<ConfigDirective>),
    Sentinel(Vec<ConfigDirective>),
    ClusterNodes(Vec<ClusterNodesEntry>),
    Info(InfoOutput),
}

/// Reads `path`, or standard input for `-`.
pub fn read(path: &Path) -> Result<InitInput, String> {
    let (file, bytes) = if path == Path::new(stdin::ARGUMENT) {
        let bytes = stdin::bytes().map(<[u8]>::to_vec);
        ("standard input".to_owned(), bytes)
    } else {
        let bytes = read_file(path).map_err(|error| error.to_string());
        (path.display().to_string(), bytes)
    };
    let bytes = bytes.map_err(|why| format!("cannot read {file}: {why}"))?;
    if bytes.len() > MAX_BYTES {
        return Err(format!("{file} is larger than 4 MiB: {EXPECTED}"));
    }
    // The server reads bytes, so a comment or a password may have any encoding.
    let text = decode_text(&bytes).unwrap_or_else(|_| String::from_utf8_lossy(&bytes).into_owned());
    let lines: Vec<_> = (1..)
        .zip(text.trim_start_matches('\u{feff}').lines())
        .collect();
    let lines = without_prompts(&lines);
    if lines.is_empty() {
        return Err(format!("{file} is empty: {EXPECTED}"));
    }
    let found = detect_format(lines).map_err(|error| error.in_file(&file))?;
    let (format, content) = found.ok_or_else(|| format!("{file} is not recognised: {EXPECTED}"))?;
    Ok(InitInput {
        file,
        format,
        content,
    })
}

fn read_file(path: &Path) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    (File::open(path)?.take(MAX_BYTES as u64 + 1)).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Removes the blank lines, prompts and warnings that surround text copied from a terminal.
fn without_prompts<'l, 't>(lines: &'l [InputLine<'t>]) -> &'l [InputLine<'t>] {
    let is_content = |(_, text): &InputLine<'_>| {
        let word = text.split_whitespace().next().unwrap_or_default();
        let is_prompt = word == "$" || word.ends_with('>') && word.contains(':');
        !word.is_empty() && !is_prompt && word != "Warning:"
    };
    let first = lines.iter().position(is_content).unwrap_or(0);
    let end = lines.iter().rposition(is_content).map_or(0, |it| it + 1);
    &lines[first..end]
}

fn detect_format(
    lines: &[InputLine<'_>],
) -> Result<Option<(InitInputFormat, InitInputContent)>, InputLineError> {
    use {InitInputContent as Content, InitInputFormat as Format};
    if let Some(nodes) = cluster_nodes::parse(lines) {
        return Ok(Some((Format::ClusterNodes, Content::ClusterNodes(nodes?))));
    }
    if let Some(directives) = config_get::parse(lines) {
        let directives = directives?;
        let has_setting = directives.iter().any(|it| is_known(&it.name));
        return Ok(has_setting.then_some((Format::ConfigGet, Content::Server(directives))));
    }
    if let Some(info) = InfoOutput::parse(lines) {
        return Ok(Some((Format::Info, Content::Info(info))));
    }
    let is_setting = |(_, text): &InputLine<'_>| {
        let name = text.split_whitespace().next().unwrap_or_default();
        is_known(name) || name.eq_ignore_ascii_case("sentinel")
    };
    if !lines.iter().any(is_setting) && !lines.iter().all(|it| directive::is_skipped(it.1)) {
        return Ok(None);
    }
    let directives = directive::parse(lines)?;
    Ok(Some(if directives.iter().any(|it| it.name == "sentinel") {
        (Format::SentinelConf, Content::Sentinel(directives))
    } else {
        (Format::ValkeyConf, Content::Server(directives))
    }))
}
