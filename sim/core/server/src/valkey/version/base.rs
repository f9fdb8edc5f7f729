//! The families of releases.

use std::cmp::Ordering;

use strum::{EnumCount, VariantArray};

use super::behaviour::Behaviour;
use super::release::ServerRelease;
use super::table::version_called;

/// A family of releases, which share their commands and file formats. The rules that patches change
/// are in [`RULE_CHANGES`](super::RULE_CHANGES).
///
/// Versions compare by age, except that Redis 7.4 and later come between 7.2.7 and Valkey 8.0. So
/// `base >= V8_0_0Rc1` means that a version has Valkey's changes.
#[derive(Copy, Clone, Debug, PartialEq, Eq, EnumCount, VariantArray)]
pub enum Base {
    /// Redis 6.2.0 to 6.2.7.
    V6_2_7,
    /// Redis 6.2.8 and later.
    V6_2,
    /// 7.2, of Valkey and of Redis.
    V7_2_7,
    /// 8.0.0-rc1, which has the redirect loop of issue 821.
    V8_0_0Rc1,
    /// 8.0.0 to 8.0.4, the first with the merged fix.
    V8_0_1,
    /// 8.0.5 and later, which changed cluster elections.
    V8_0_9,
    /// 8.1.0 and 8.1.1.
    V8_1_1,
    /// 8.1.2 and later.
    V8_1,
    /// 9.0.
    V9_0,
    /// 9.1.
    V9_1,
    /// 9.2.
    V9_2,
    /// Redis 7.4.
    Redis7_4,
    /// Redis 8.0 to 8.4.
    Redis8_0,
    /// Redis 8.6.
    Redis8_6,
    /// Redis 8.8.
    Redis8_8,
    /// Redis 7.0.
    V7_0,
}

impl Ord for Base {
    fn cmp(&self, other: &Base) -> Ordering {
        let key = |base: Base| (base.is_after_7_0(), base.is_valkey_after_fork(), base as u8);
        key(*self).cmp(&key(*other))
    }
}

impl PartialOrd for Base {
    fn partial_cmp(&self, other: &Base) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Base {
    /// All versions, in the order of their declaration. Sort them for the order of their age.
    pub const ALL: [Base; Base::COUNT] = *Base::VARIANTS.first_chunk().unwrap();

    /// Returns the family of a release in the table.
    pub(super) fn of(release: ServerRelease) -> Base {
        match (release.is_valkey(), release.line(), release.patch()) {
            (_, (..7, _), ..8) => Base::V6_2_7,
            (_, (..7, _), _) => Base::V6_2,
            (_, (7, 0), _) => Base::V7_0,
            (_, (7, 2), _) => Base::V7_2_7,
            (false, (7, _), _) => Base::Redis7_4,
            (false, (8, ..6), _) => Base::Redis8_0,
            (false, (8, 6), _) => Base::Redis8_6,
            (false, _, _) => Base::Redis8_8,
            (true, (7, _), _) => Base::V8_0_0Rc1,
            (true, (8, 0), ..5) => Base::V8_0_1,
            (true, (8, 0), _) => Base::V8_0_9,
            (true, (8, _), ..2) => Base::V8_1_1,
            (true, (8, _), _) => Base::V8_1,
            (true, (9, 0), _) => Base::V9_0,
            (true, (9, 1), _) => Base::V9_1,
            (true, _, _) => Base::V9_2,
        }
    }

    /// Returns the release that its [name](Self::name) selects.
    pub fn behaviour(self) -> &'static Behaviour {
        version_called(self.name()).expect("every base has a release")
    }

    /// Returns whether this is Redis 7.4 or later.
    pub const fn is_redis_after_fork(self) -> bool {
        matches!(
            self,
            Base::Redis7_4 | Base::Redis8_0 | Base::Redis8_6 | Base::Redis8_8
        )
    }

    const fn is_after_7_0(self) -> bool {
        !matches!(self, Base::V6_2_7 | Base::V6_2 | Base::V7_0)
    }

    const fn is_valkey_after_fork(self) -> bool {
        self.is_after_7_0() && !matches!(self, Base::V7_2_7) && !self.is_redis_after_fork()
    }

    /// Returns whether this is Valkey 8.0.1 or later.
    pub(crate) const fn is_stable_valkey_after_fork(self) -> bool {
        self.is_valkey_after_fork() && !matches!(self, Base::V8_0_0Rc1)
    }

    /// Returns the releases that lead to this version and follow it, oldest first. After the fork
    /// they are Valkey's, unless this version is Redis.
    pub fn lineage(self) -> impl Iterator<Item = Base> {
        let mut by_age = Base::ALL;
        by_age.sort();
        by_age.into_iter().filter(move |other| {
            *other <= Base::V7_2_7 || other.is_redis_after_fork() == self.is_redis_after_fork()
        })
    }

    /// Returns the name of a release or a line that stands for it, such as `8.0.1` or `9.1`.
    pub const fn name(self) -> &'static str {
        match self {
            Base::V6_2_7 => "6.2.7",
            Base::V6_2 => "6.2",
            Base::V7_0 => "7.0",
            Base::V7_2_7 => "7.2.7",
            Base::V8_0_0Rc1 => "8.0.0-rc1",
            Base::V8_0_1 => "8.0.1",
            Base::V8_0_9 => "8.0.9",
            Base::V8_1_1 => "8.1.1",
            Base::V8_1 => "8.1",
            Base::V9_0 => "9.0",
            Base::V9_1 => "9.1",
            Base::V9_2 => "9.2",
            Base::Redis7_4 => "redis-7.4",
            Base::Redis8_0 => "redis-8.0",
            Base::Redis8_6 => "redis-8.6",
            Base::Redis8_8 => "redis-8.8",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redis_has_none_of_valkeys_changes() {
        assert!(Base::V7_2_7 < Base::Redis7_4);
        assert!(Base::Redis8_8 < Base::V8_0_0Rc1);
        let names = |base: Base| base.lineage().map(Base::name).collect::<Vec<_>>();
        assert_eq!(
            names(Base::Redis8_6)[1..5],
            ["6.2", "7.0", "7.2.7", "redis-7.4"]
        );
        assert_eq!(names(Base::V6_2).last(), Some(&"9.2"));
    }
}
