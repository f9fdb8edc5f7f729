//! The modelled server versions, and the mapping of version strings to them.

use strum::{EnumCount, VariantArray};

use super::behaviour::{self, Behaviour};

/// A server version to which remedies can be applied.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, EnumCount, VariantArray)]
pub enum Base {
    /// Redis 6.2.0 to 6.2.7.
    V6_2_7,
    /// Redis 6.2.8 and later.
    V6_2,
    /// 7.2.7.
    V7_2_7,
    /// 8.0.0-rc1, which has the redirect loop of issue 821.
    V8_0_0Rc1,
    /// 8.0.1, the version with the merged fix.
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
    /// 9.2, modelled in part from its source.
    V9_2,
}

impl Base {
    /// All versions, oldest first.
    pub const ALL: [Base; Base::COUNT] = *Base::VARIANTS.first_chunk().unwrap();

    /// Returns the version's behaviour without remedies.
    pub const fn behaviour(self) -> Behaviour {
        match self {
            Base::V6_2_7 => behaviour::V6_2_7,
            Base::V6_2 => behaviour::V6_2,
            Base::V7_2_7 => behaviour::V7_2_7,
            Base::V8_0_0Rc1 => behaviour::RC1,
            Base::V8_0_1 => behaviour::V8_0_1,
            Base::V8_0_9 => behaviour::V8_0_9,
            Base::V8_1_1 => behaviour::V8_1_1,
            Base::V8_1 => behaviour::V8_1,
            Base::V9_0 => behaviour::V9_0,
            Base::V9_1 => behaviour::V9_1,
            Base::V9_2 => behaviour::V9_2,
        }
    }

    /// Returns the version number, such as `8.0.1`.
    pub const fn name(self) -> &'static str {
        self.behaviour().name
    }
}
