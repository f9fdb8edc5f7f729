//! The layout of the panes for a terminal size.

use ratatui::layout::Rect;

/// The minimum terminal size, in columns and lines.
pub const MIN_SIZE: (u16, u16) = (40, 12);

/// The minimum width at which the panes stand side by side.
const MIN_SPLIT_WIDTH: u16 = 120;

/// The minimum height at which panes have titles.
const MIN_TITLED_HEIGHT: u16 = 16;

/// The number of lines that each pane needs for its whole content.
#[derive(Copy, Clone, Debug)]
pub struct PaneHeights {
    pub nodes: u16,
    pub clients: u16,
    pub findings: u16,
    /// The finding at the cursor, if any. It has priority over the client pane.
    pub found: u16,
    /// The footer, which may take up to half the screen.
    pub footer: u16,
}

/// The content area of each pane. A pane's title is on the line above its area.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct PaneAreas {
    pub nodes: Rect,
    pub clients: Rect,
    pub story: Rect,
    pub findings: Rect,
    /// Prompt, notices and status.
    pub footer: Rect,
    /// `true` if the panes have titles.
    pub titled: bool,
}

/// Returns the width of every pane except the record pane.
pub fn side(area: Rect) -> u16 {
    if area.width >= MIN_SPLIT_WIDTH {
        area.width * 2 / 5
    } else {
        area.width
    }
}

/// Lays out the panes in `area`.
pub fn arrange(area: Rect, wanted: PaneHeights) -> PaneAreas {
    let titled = area.height >= MIN_TITLED_HEIGHT;
    let title = u16::from(titled);
    let footer = wanted.footer.min(area.height / 2);
    let body = area.height - footer;
    let wide = area.width >= MIN_SPLIT_WIDTH;
    let side = side(area);
    // On a wide terminal, the record pane (`story`) stands beside the other three.
    let titles = if wide { 3 * title } else { 4 * title };
    let room = body - titles.min(body);

    // The record pane matters most, so it gets at least a third of the lines.
    let story_min = if wide { 0 } else { (room / 3).max(3).min(room) };
    let mut left = room - story_min;
    let mut take = |wanted: u16, max: u16| {
        let taken = wanted.min(max).min(left);
        left -= taken;
        taken
    };
    let max = room - story_min;
    let found = wanted.found.min(max / 3);
    // Leave two lines for the client pane.
    let nodes = take(wanted.nodes, max.saturating_sub(2 + found).max(1));
    let clients = take(wanted.clients, max.saturating_sub(nodes + found).max(1));
    let max_findings = if wide {
        u16::MAX
    } else {
        wanted.found.max(room / 5)
    };
    let findings = take(wanted.findings, max_findings);

    // Stack the panes from the top. On a wide terminal, the record pane has the right side.
    let rect = |y: u16, height: u16| Rect {
        x: area.x,
        y: area.y + y,
        width: side,
        height,
    };
    let mut y = 0;
    let mut stack = |height: u16| {
        let pane = rect(y + title, height);
        y += title + height;
        pane
    };
    let nodes = stack(nodes);
    let clients = stack(clients);
    let (story, findings) = if wide {
        // Leave one blank column between the two sides.
        let story = Rect {
            x: area.x + side + 1,
            y: area.y + title,
            width: area.width - side - 1,
            height: body - title,
        };
        (story, stack(findings))
    } else {
        let story = stack(room - nodes.height - clients.height - findings);
        (story, stack(findings))
    };

    PaneAreas {
        nodes,
        clients,
        story,
        findings,
        footer: Rect {
            x: area.x,
            y: area.y + body,
            width: area.width,
            height: footer,
        },
        titled,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn panes(width: u16, height: u16, nodes: u16) -> PaneAreas {
        let wanted = PaneHeights {
            nodes,
            clients: 3,
            findings: 20,
            found: 4,
            footer: 2,
        };
        arrange(Rect::new(0, 0, width, height), wanted)
    }

    #[test]
    fn every_pane_has_room_on_every_terminal() {
        for width in [40, 80, 119, 120, 200] {
            for height in 12..70 {
                for nodes in [1, 2, 6, 40] {
                    let panes = panes(width, height, nodes);
                    let context = format!("{width}x{height}, {nodes} nodes: {panes:?}");
                    assert!(panes.nodes.height >= 1, "{context}");
                    assert!(panes.clients.height >= 1, "{context}");
                    assert!(panes.story.height >= 3, "{context}");
                    assert_eq!(panes.footer.bottom(), height, "{context}");
                    for pane in [panes.nodes, panes.clients, panes.story, panes.findings] {
                        assert!(pane.bottom() <= panes.footer.y, "{context}");
                        assert!(pane.right() <= width, "{context}");
                    }
                }
            }
        }
    }

    #[test]
    fn the_story_stands_beside_the_rest_if_there_is_room() {
        let wide = panes(120, 40, 2);
        assert!(wide.story.x > wide.nodes.right() && wide.story.y == wide.nodes.y);
        let narrow = panes(119, 40, 2);
        assert!(narrow.story.y > narrow.clients.y && narrow.story.x == 0);
        assert_eq!(narrow.nodes.height, 2);
    }
}
