//! Renderer of diagrams as Mermaid `sequenceDiagram` text, for pasting into an issue.

use rebound_view::diagram::{Arrow, ArrowOutcome, DiagramRow, DiagramRowContent, SequenceDiagram};

use super::layout::delay;
use crate::render::text::format::count;

/// The longest text that GitHub renders, in characters (Mermaid's `maxTextSize`).
const MAX_TEXT_SIZE: usize = 50_000;

/// Characters reserved for the note about omitted rows.
const RESERVED_FOR_NOTE: usize = 200;

/// Renders the diagram. Rows beyond GitHub's size limit are replaced by a note.
pub fn render(diagram: &SequenceDiagram) -> String {
    let mut text = format!("sequenceDiagram\n    title {}\n", escape(&diagram.title));
    for (index, column) in diagram.columns.iter().enumerate() {
        text.push_str(&format!(
            "    participant p{index} as {}\n",
            escape(&column.name)
        ));
    }

    let mut length = text.chars().count();
    let mut left_out = diagram.cut;
    for (index, row) in diagram.rows.iter().enumerate() {
        let line = row_line(diagram, row);
        let longer = length + line.chars().count();
        if longer + RESERVED_FOR_NOTE > MAX_TEXT_SIZE {
            left_out += (diagram.rows.len() - index) as u64;
            break;
        }
        text.push_str(&line);
        length = longer;
    }

    if left_out > 0 {
        let rows = count(left_out, "more row");
        let all = all_participants(diagram);
        text.push_str(&format!(
            "    Note over {all}: … {rows} left out: select with --from, --until, --limit\n"
        ));
    }
    if diagram.columns.is_empty() {
        // Mermaid draws nothing at all without a participant.
        text.push_str("    participant p0 as nothing to draw\n");
    }
    text
}

/// Returns the participant range that spans the whole diagram.
fn all_participants(diagram: &SequenceDiagram) -> String {
    match diagram.columns.len() {
        0 | 1 => "p0".to_owned(),
        n => format!("p0,p{}", n - 1),
    }
}

/// Returns the Mermaid statement for one row.
fn row_line(diagram: &SequenceDiagram, row: &DiagramRow) -> String {
    let at = row.at;
    match &row.what {
        DiagramRowContent::Note(note) => {
            let over = note
                .column
                .map_or_else(|| all_participants(diagram), |column| format!("p{column}"));
            format!("    Note over {over}: {at} {}\n", escape(&note.label))
        }
        DiagramRowContent::Fold(fold) => {
            let over = match fold.columns[..] {
                [] => all_participants(diagram),
                [only] => format!("p{only}"),
                [first, .., last] => format!("p{first},p{last}"),
            };
            let label = escape(&fold.label);
            format!("    Note over {over}: {at} {label} until {}\n", fold.until)
        }
        DiagramRowContent::Arrow(arrow) => {
            let arrow = &diagram.arrows[*arrow];
            let (line, more) = match (arrow.fate, arrow.look.answers()) {
                (ArrowOutcome::Arrived(_), false) => ("->>", ""),
                (ArrowOutcome::Arrived(_), true) => ("-->>", ""),
                (ArrowOutcome::Lost, false) => ("-x", " (lost)"),
                (ArrowOutcome::Lost, true) => ("--x", " (lost)"),
                (ArrowOutcome::UnderWay, false) => ("-)", " (in flight at the end)"),
                (ArrowOutcome::UnderWay, true) => ("--)", " (in flight at the end)"),
            };
            arrow_line(arrow, line, &format!("{at} {}{more}", escape(&arrow.label)))
        }
        DiagramRowContent::Departs(arrow) => {
            let arrow = &diagram.arrows[*arrow];
            let to = escape(&diagram.columns[arrow.to].name);
            let label = escape(&arrow.label);
            format!(
                "    Note over p{}: {at} sends to {to}: {label} …\n",
                arrow.from
            )
        }
        DiagramRowContent::Arrives(arrow) => {
            let arrow = &diagram.arrows[*arrow];
            let label = format!("{at} … {}{}", escape(&arrow.label), delay(arrow, ","));
            let line = if arrow.look.answers() { "-->>" } else { "->>" };
            arrow_line(arrow, line, &label)
        }
    }
}

fn arrow_line(arrow: &Arrow, line: &str, label: &str) -> String {
    format!("    p{}{line}p{}: {label}\n", arrow.from, arrow.to)
}

/// Escapes the characters that are syntax in Mermaid.
fn escape(text: &str) -> String {
    let mut safe = String::new();
    for c in text.chars() {
        match c {
            '#' => safe.push_str("#35;"),
            ';' => safe.push_str("#59;"),
            '<' => safe.push_str("#lt;"),
            '>' => safe.push_str("#gt;"),
            '\n' | '\r' => safe.push(' '),
            c => safe.push(c),
        }
    }
    // These start a directive and a formula anywhere in a line.
    safe.replace("%%", "#37;#37;").replace("$$", "#36;#36;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mermaid_syntax_is_escaped() {
        assert_eq!(escape("GET #3; a\nb"), "GET #35;3#59; a b");
        assert_eq!(escape("<b>"), "#lt;b#gt;");
    }
}
