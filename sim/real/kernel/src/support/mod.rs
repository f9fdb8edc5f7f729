//! The fidelity with which the kernel serves each system call, flag and option.
//!
//! Every intercepted call is checked against the [`TABLE`] before its handler runs, so whatever the
//! table lacks fails and is reported.

mod table;

use std::sync::LazyLock;

use rustix::io::Errno;

pub use self::table::TABLE;
use crate::arch::{self, Sysno};
use crate::error::CallError;

/// The treatment of an entry of the table.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Support {
    /// It behaves as on a Linux machine with one processor.
    Exact,
    /// It succeeds, with this difference from Linux.
    Approximate(&'static str),
    /// It is unsupported, and fails as it does on a Linux machine that lacks the feature. Programs
    /// expect that and fall back, so reports leave it out.
    Absent(Errno),
}

/// The part of a call that a section classifies. Each pair is a call and the index of an argument.
#[derive(Copy, Clone, Debug)]
enum Selector {
    Number,
    /// The value of an argument, within a mask.
    Value(&'static [(Sysno, usize)], u32),
    /// Each bit of an argument, within a mask.
    Bits(&'static [(Sysno, usize)], u32),
    /// The level and the name of a socket option.
    SocketOption,
}

/// Entries that get the same treatment.
pub struct SupportRow {
    pub support: Support,
    /// The name and the value of each.
    pub entries: &'static [(&'static str, u32)],
}

/// The rows for one family of calls, or for one kind of argument.
pub struct SupportSection {
    pub title: &'static str,
    selector: Selector,
    /// The error for a value that no row has.
    otherwise: Errno,
    pub rows: &'static [SupportRow],
}

const fn socket_option_key(level: u32, name: u32) -> u32 {
    level << 16 | name
}

impl SupportSection {
    fn entries(&self) -> impl Iterator<Item = (&'static str, u32, Support)> {
        self.rows.iter().flat_map(|row| {
            row.entries
                .iter()
                .map(|(name, value)| (*name, *value, row.support))
        })
    }
}

/// The parts of the table that concern one call.
#[derive(Clone, Default)]
struct CallSupport {
    own: Option<Support>,
    /// Each section with the index of the argument that it classifies.
    arguments: Vec<(&'static SupportSection, usize)>,
}

static BY_NUMBER: LazyLock<Vec<CallSupport>> = LazyLock::new(|| {
    let mut calls = vec![CallSupport::default(); Sysno::table_size()];
    for section in TABLE {
        let uses: &[_] = match section.selector {
            Selector::Number => {
                for (name, number, support) in section.entries() {
                    let previous = calls[number as usize].own.replace(support);
                    assert!(previous.is_none(), "{name} is listed twice");
                }
                &[]
            }
            Selector::Value(uses, _) | Selector::Bits(uses, _) => uses,
            Selector::SocketOption => &[(Sysno::setsockopt, 2), (Sysno::getsockopt, 2)],
        };
        for (number, index) in uses {
            calls[number.id() as usize]
                .arguments
                .push((section, *index));
        }
    }
    calls
});

/// Returns the treatment of a call, whatever its arguments.
pub(crate) fn of_call(number: Sysno) -> Option<Support> {
    BY_NUMBER[number.id() as usize].own
}

/// Returns the numbers of the calls that always fail with `ENOSYS`, and that no report lists.
pub(crate) fn absent_calls() -> Vec<u64> {
    let absent =
        Sysno::iter().filter(|number| of_call(*number) == Some(Support::Absent(Errno::NOSYS)));
    absent.filter_map(arch::find_number).collect()
}

/// Passes each entry that a call uses to `visit`. Fails at the first that the table lacks.
pub(crate) fn classify(
    number: Sysno,
    registers: [u64; 6],
    mut visit: impl FnMut(&'static str, Support) -> Result<(), CallError>,
) -> Result<(), CallError> {
    let call_support = of_call(number)
        .ok_or_else(|| CallError::Unsupported(number.name().into(), Errno::NOSYS))?;
    visit(number.name(), call_support)?;

    for (section, index) in &BY_NUMBER[number.id() as usize].arguments {
        let argument = registers[*index] as u32;
        let mut look_up = |wanted: u32, describe: &dyn Fn() -> String| match section
            .entries()
            .find(|(_, value, _)| *value == wanted)
        {
            Some((name, _, support)) => visit(name, support),
            None => Err(CallError::Unsupported(
                format!("{number} with {}", describe()),
                section.otherwise,
            )),
        };

        match section.selector {
            Selector::Number => {}
            Selector::Value(_, mask) => {
                look_up(argument & mask, &|| format!("{:#x}", argument & mask))?
            }
            Selector::Bits(_, mask) => {
                let mut bits = argument & mask;
                while bits != 0 {
                    let bit = 1 << bits.trailing_zeros();
                    look_up(bit, &|| format!("the flag {bit:#x}"))?;
                    bits ^= bit;
                }
            }
            Selector::SocketOption => {
                let level = registers[1] as u32;
                look_up(socket_option_key(level, argument), &|| {
                    format!("option {argument} of level {level}")
                })?;
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn markdown() -> String {
        let mut text = String::new();
        for section in TABLE {
            text += &format!(
                "\n## {}\n\n| Entries | Support |\n|---|---|\n",
                section.title
            );
            for row in section.rows {
                let names = Vec::from_iter(row.entries.iter().map(|(name, _)| format!("`{name}`")));
                let support = match row.support {
                    Support::Exact => "Exact".to_owned(),
                    Support::Approximate(difference) => format!("Approximate. {difference}"),
                    Support::Absent(errno) => format!(
                        "Unsupported: `{}`",
                        syscalls::Errno::new(errno.raw_os_error()).name().unwrap()
                    ),
                };
                text += &format!("| {} | {support} |\n", names.join(", "));
            }
        }
        text
    }

    #[test]
    fn the_reference_shows_the_table() {
        const MARKER: &str = "<!-- Below: generated from the kernel's table. -->\n";
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/system-calls.md");
        let page = std::fs::read_to_string(path).unwrap();
        let (introduction, table) = page.split_once(MARKER).unwrap();
        if std::env::var_os("REBOUND_BLESS").is_some() {
            std::fs::write(path, [introduction, MARKER, &markdown()].concat()).unwrap();
        } else {
            assert!(table == markdown(), "run this test with REBOUND_BLESS=1");
        }
    }

    #[test]
    fn an_unlisted_flag_command_or_option_fails_by_name() {
        let error = |number, arguments: [i32; 6]| {
            classify(number, arguments.map(|value| value as u64), |_, _| Ok(()))
                .unwrap_err()
                .to_string()
        };
        assert_eq!(
            error(
                Sysno::sendto,
                [3, 0, 0, libc::MSG_NOSIGNAL | libc::MSG_OOB, 0, 0]
            ),
            "sendto with the flag 0x1"
        );
        assert_eq!(
            error(Sysno::fcntl, [3, libc::F_NOTIFY, 0, 0, 0, 0]),
            "fcntl with 0x402"
        );
        assert_eq!(
            error(
                Sysno::setsockopt,
                [3, libc::SOL_TCP, libc::TCP_MD5SIG, 0, 0, 0]
            ),
            "setsockopt with option 14 of level 6"
        );
    }
}
