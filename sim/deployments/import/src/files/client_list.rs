//! The applications' connections in the output of `CLIENT LIST`.

use std::collections::BTreeMap;
use std::fmt;

use crate::library::ReportedLibrary;
use crate::source::{InputLine, is_listed};

#[derive(Default)]
pub struct ClientList {
    /// The number of connections by library.
    pub libraries: BTreeMap<ReportedLibrary, u32>,
    pub has_sentinels: bool,
    /// True if a connection belongs to another ACL user than the default one.
    pub has_named_users: bool,
    /// The name of its server, if a prompt shows it.
    pub server: Option<String>,
}

/// The age up to which a connection can be a health check that waits for its timeout, in seconds.
const LONGEST_CHECK: u64 = 10;

impl ClientList {
    pub(crate) fn is_entry(line: &str) -> bool {
        line.starts_with("id=") && line.contains(" addr=")
    }

    /// Parses the reply. Returns `None` if the text is something else.
    pub fn parse(lines: &[InputLine]) -> Option<ClientList> {
        let mut list = None::<ClientList>;
        for line in lines.iter().filter(|line| ClientList::is_entry(&line.text)) {
            let list = list.get_or_insert_default();
            let field = |name| {
                line.text
                    .split_ascii_whitespace()
                    .find_map(|word| word.strip_prefix(name))
                    .unwrap_or_default()
            };
            list.server = line.place.server.as_deref().map(str::to_owned);
            // The account with which the list was requested says nothing about the applications.
            let is_own = is_listed(field("cmd="), "client client|list");
            list.has_named_users |= !is_own && !matches!(field("user="), "" | "default");

            // A health check opens a connection each time, names no library, and touches no data.
            let is_health_check = field("lib-name=").is_empty()
                && field("age=")
                    .parse()
                    .is_ok_and(|age: u64| age <= LONGEST_CHECK)
                && is_listed(field("cmd="), "NULL auth info ping quit role");

            if is_listed(field("name="), "sentinel-*-cmd sentinel-*-pubsub") {
                list.has_sentinels = true;
            } else if !field("flags=").contains(['S', 'M', 'O']) && !is_own && !is_health_check {
                let library = ReportedLibrary::parse(field("lib-name="), field("lib-ver="));
                let count = list.libraries.entry(library).or_default();
                *count = count.saturating_add(field("count=").parse().unwrap_or(1).max(1));
            }
        }
        list
    }
}

/// A list without addresses and names. The field `count` stands for that many equal lines.
impl fmt::Display for ClientList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("id=0 addr= cmd=client|list")?;
        if self.has_sentinels {
            f.write_str("\nid=0 addr= name=sentinel-0-cmd")?;
        }

        if self.has_named_users {
            f.write_str("\nid=0 addr= flags=O user=named")?;
        }

        for (library, count) in &self.libraries {
            write!(f, "\nid=0 addr= lib-name={}", library.name)?;
            if let Some(version) = library.version {
                write!(f, " lib-ver={version}")?;
            }
            write!(f, " count={count}")?;
        }
        Ok(())
    }
}
