//! The positions of a command's keys, as `COMMAND` describes them.

use crate::reply::{Resp, field, field_items, field_value};

/// The place at which the search for keys begins.
#[derive(Clone, Debug)]
enum KeySearchStart {
    Index(usize),
    /// After this keyword, which is sought from an index on, or backwards from a negative one.
    Keyword(String, i64),
}

/// The extent of the keys, relative to the start.
#[derive(Copy, Clone, Debug)]
enum KeyExtent {
    /// A negative `last` counts from the end. The keys then fill `1 / limit` of the remaining words.
    Range { last: i64, limit: usize },
    /// The word at `count_at` is the number of keys.
    Counted { count_at: usize, first: usize },
}

/// One run of keys (`getKeysUsingKeySpecs`, 8.0.1, db.c).
#[derive(Clone, Debug)]
pub(super) struct ServerKeySpec {
    start: KeySearchStart,
    extent: KeyExtent,
    step: usize,
}

fn integer_field<T: TryFrom<i64>>(pairs: &[Resp], name: &str) -> Option<T> {
    field_value(pairs, name)?.to_integer()
}

impl ServerKeySpec {
    /// Reads an entry of `COMMAND`. Servers before 7.0 give only one fixed range.
    pub(super) fn all_of(entry: &[Resp]) -> Vec<ServerKeySpec> {
        match entry.get(8).and_then(Resp::items) {
            Some(specs) => specs
                .iter()
                .filter_map(|spec| Self::parse(spec.items()?))
                .collect(),
            None => Self::parse_range(entry).into_iter().collect(),
        }
    }

    fn parse_range(entry: &[Resp]) -> Option<ServerKeySpec> {
        let [first, last, step] = [3, 4, 5].map(|index| entry.get(index)?.to_integer::<i64>());
        let first = first.filter(|first| *first > 0)?;
        let last = if last? < 0 { last? } else { last? - first };
        Some(ServerKeySpec {
            start: KeySearchStart::Index(first as usize),
            extent: KeyExtent::Range { last, limit: 0 },
            step: step?.try_into().ok()?,
        })
    }

    fn parse(spec: &[Resp]) -> Option<ServerKeySpec> {
        let part = |name| field_items(field_items(spec, name)?, "spec");
        let search = part("begin_search")?;
        let find = part("find_keys")?;

        Some(ServerKeySpec {
            start: match field(search, "keyword") {
                Some(keyword) => {
                    KeySearchStart::Keyword(keyword, integer_field(search, "startfrom")?)
                }
                None => KeySearchStart::Index(integer_field(search, "index")?),
            },
            extent: match integer_field(find, "keynumidx") {
                Some(count_at) => KeyExtent::Counted {
                    count_at,
                    first: integer_field(find, "firstkey")?,
                },
                None => KeyExtent::Range {
                    last: integer_field(find, "lastkey")?,
                    limit: integer_field(find, "limit")?,
                },
            },
            step: integer_field(find, "keystep")?,
        })
    }

    /// Returns the indices of the keys among `words`, or `None` if the request lacks this run.
    pub(super) fn positions(&self, words: &[&[u8]]) -> Option<impl Iterator<Item = usize> + use<>> {
        // A negative index counts from the end. This returns the position after the word at it.
        let after_negative = |index: i64| (words.len() + 1).checked_add_signed(index as isize);
        let start = match &self.start {
            KeySearchStart::Index(index) => *index,
            KeySearchStart::Keyword(keyword, from) => {
                let is_keyword =
                    |index: &usize| words[*index].eq_ignore_ascii_case(keyword.as_bytes());
                1 + match usize::try_from(*from) {
                    Ok(from) => (from..words.len()).find(is_keyword)?,
                    Err(_) => (1..after_negative(*from)?).rfind(is_keyword)?,
                }
            }
        };

        let step = self.step.max(1);
        let (first, length) = match self.extent {
            KeyExtent::Range {
                last: last @ 0.., ..
            } => (start, last as usize + 1),
            KeyExtent::Range { last, limit } => (
                start,
                after_negative(last)?.checked_sub(start)? / limit.max(1),
            ),
            KeyExtent::Counted { count_at, first } => {
                let count: usize = str::from_utf8(words.get(start + count_at)?)
                    .ok()?
                    .parse()
                    .ok()?;
                (start + first, count.saturating_mul(step))
            }
        };
        Some((first..first.saturating_add(length).min(words.len())).step_by(step))
    }
}
