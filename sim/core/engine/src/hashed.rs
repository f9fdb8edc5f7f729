//! The byte encoding of trace events for the hash that identifies a run's trace.
//!
//! A number is written little-endian in its own width. An enum is its variant's index in one byte,
//! followed by its fields. A struct is its fields. The encoding is prefix-free, so different
//! values, and different sequences of values, have different bytes.

use crate::time::{Duration, Time};

/// A buffer for the bytes of one record.
pub type Bytes = [u8; MAX_RECORD_BYTES];

/// The maximum size of an encoded record.
pub const MAX_RECORD_BYTES: usize = 96;

/// A source of random numbers below a bound, for [`TraceHashable::any`].
pub type Draw<'a> = &'a mut dyn FnMut(u64) -> u64;

/// A value that can be encoded for the trace hash. [`hashed!`](crate::hashed!) implements it for
/// enums and structs.
pub trait TraceHashable: Sized {
    /// Writes the value at offset `at`, and returns the offset after it.
    fn put(&self, bytes: &mut Bytes, at: usize) -> usize;

    /// Generates an arbitrary value, for tests. Fields that are not hashed are constant.
    fn any(draw: Draw<'_>) -> Self;
}

/// Returns a number that is likely to expose a collision: a small one, or one at a byte boundary.
fn boundary_value(draw: Draw<'_>, most: u64) -> u64 {
    match draw(4) {
        0 | 1 => draw(4).min(most),
        2 => {
            let border = 1_u64 << (8 * draw(8));
            border.saturating_add(draw(3)).saturating_sub(1).min(most)
        }
        _ => most - draw(2).min(most),
    }
}

macro_rules! numbers {
    ($($number:ty),*) => {$(
        impl TraceHashable for $number {
            #[inline(always)]
            fn put(&self, bytes: &mut Bytes, at: usize) -> usize {
                const WIDTH: usize = size_of::<$number>();
                *bytes[at..].first_chunk_mut().expect("room for a record") = self.to_le_bytes();
                at + WIDTH
            }

            fn any(draw: Draw<'_>) -> $number {
                boundary_value(draw, <$number>::MAX.into()) as $number
            }
        }
    )*};
}

numbers!(u8, u16, u32, u64);

impl TraceHashable for () {
    #[inline(always)]
    fn put(&self, _: &mut Bytes, at: usize) -> usize {
        at
    }

    fn any(_: Draw<'_>) {}
}

impl TraceHashable for bool {
    #[inline(always)]
    fn put(&self, bytes: &mut Bytes, at: usize) -> usize {
        u8::from(*self).put(bytes, at)
    }

    fn any(draw: Draw<'_>) -> bool {
        draw(2) == 1
    }
}

impl<T: TraceHashable> TraceHashable for Option<T> {
    #[inline(always)]
    fn put(&self, bytes: &mut Bytes, at: usize) -> usize {
        match self {
            None => 0_u8.put(bytes, at),
            Some(value) => {
                let at = 1_u8.put(bytes, at);
                value.put(bytes, at)
            }
        }
    }

    fn any(draw: Draw<'_>) -> Option<T> {
        (draw(2) == 1).then(|| T::any(draw))
    }
}

/// Implements [`TraceHashable`] for a type. List all variants and fields in the order of their encoding:
///
/// ```
/// # struct Key(u32);
/// # enum Seen { Nothing, Value(u32), Range { from: u32, until: u32, places: usize } }
/// rebound_engine::hashed!(struct Key(number));
/// rebound_engine::hashed!(enum Seen {
///     Nothing,
///     Value(value),
///     Range { from, until; not places = 0 },
/// });
/// ```
///
/// `list` is for an enum without fields that has all of its variants in `ALL`, in their order.
/// `list Type::VARIANTS` names another constant. Both hash the discriminant, so append variants.
///
/// Fields after `not` are not hashed, and [`TraceHashable::any`] gives them the stated value. A duplicate
/// or missing name is a compile error. The order of the variants here determines their numbers.
#[macro_export]
macro_rules! hashed {
    (struct $Type:ident($($at:ident),*)) => {
        $crate::hashed!(@impl $Type, [($($at),*)] []);
    };
    (struct $Type:ident { $($field:ident),* $(; $(not $left:ident = $value:expr),*)? }) => {
        $crate::hashed!(@impl $Type, [] [{ $($field),*; $($($left = $value),*)? }]);
    };
    (@impl $Type:ident, [$(($($at:ident),*))?] [$({ $($field:ident),*; $($left:ident = $value:expr),* })?]) => {
        impl $crate::TraceHashable for $Type {
            #[inline(always)]
            fn put(&self, bytes: &mut $crate::HashedBytes, at: usize) -> usize {
                let $Type $(($($at),*))? $({ $($field,)* $($left: _),* })? = self;
                $($(let at = $crate::TraceHashable::put($at, bytes, at);)*)?
                $($(let at = $crate::TraceHashable::put($field, bytes, at);)*)?
                at
            }

            fn any(draw: $crate::HashedDraw<'_>) -> $Type {
                $Type
                    $(($({ let $at = $crate::TraceHashable::any(draw); $at }),*))?
                    $({ $($field: $crate::TraceHashable::any(draw),)* $($left: $value),* })?
            }
        }
    };
    (enum $Type:ident $(<$Of:ident>)? {
        $($Variant:ident
            $(($($at:ident),*))?
            $({ $($field:ident),* $(; $(not $left:ident = $value:expr),*)? })?
        ),* $(,)?
    }) => {
        impl $(<$Of: $crate::TraceHashable>)? $crate::TraceHashable for $Type $(<$Of>)? {
            #[inline(always)]
            fn put(&self, bytes: &mut $crate::HashedBytes, at: usize) -> usize {
                #[repr(u8)]
                enum VariantIndex {
                    $($Variant,)*
                }
                match self {
                    $(
                        $Type::$Variant
                            $(($($at),*))?
                            $({ $($field,)* $($($left: _),*)? })?
                        => {
                            let at = $crate::TraceHashable::put(&(VariantIndex::$Variant as u8), bytes, at);
                            $($(let at = $crate::TraceHashable::put($at, bytes, at);)*)?
                            $($(let at = $crate::TraceHashable::put($field, bytes, at);)*)?
                            at
                        }
                    )*
                }
            }

            fn any(draw: $crate::HashedDraw<'_>) -> Self {
                type VariantGenerator<T> = fn($crate::HashedDraw<'_>) -> T;
                let makes: &[VariantGenerator<Self>] = &[$(
                    |_draw| {
                        $Type::$Variant
                            $(($({ let $at = $crate::TraceHashable::any(_draw); $at }),*))?
                            $({ $($field: $crate::TraceHashable::any(_draw),)* $($($left: $value),*)? })?
                    },
                )*];
                makes[draw(makes.len() as u64) as usize](draw)
            }
        }
    };
    (list $Type:ident) => {
        $crate::hashed!(list $Type::ALL);
    };
    (list $Type:ident::$ALL:ident) => {
        impl $crate::TraceHashable for $Type {
            #[inline(always)]
            fn put(&self, bytes: &mut $crate::HashedBytes, at: usize) -> usize {
                const { assert!($Type::$ALL.len() <= 256) };
                $crate::TraceHashable::put(&(*self as u8), bytes, at)
            }

            fn any(draw: $crate::HashedDraw<'_>) -> $Type {
                $Type::$ALL[draw($Type::$ALL.len() as u64) as usize]
            }
        }
    };
}

hashed!(struct Time(nanos));
hashed!(struct Duration(nanos));

#[cfg(test)]
mod tests {
    use super::*;
    use crate::RandomChooser;

    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    enum Sample {
        Nothing,
        Small(u8),
        Pair(u8, u16),
        Named { value: Option<u32>, left_out: u8 },
    }

    hashed!(enum Sample {
        Nothing,
        Small(value),
        Pair(one, other),
        Named { value; not left_out = 0 },
    });

    fn bytes(sample: Sample) -> Vec<u8> {
        let mut bytes = [0xaa; MAX_RECORD_BYTES];
        let end = sample.put(&mut bytes, 0);
        bytes[..end].to_vec()
    }

    #[test]
    fn a_value_is_its_variant_and_its_fields_in_little_endian_order() {
        assert_eq!(bytes(Sample::Nothing), [0]);
        assert_eq!(bytes(Sample::Small(7)), [1, 7]);
        assert_eq!(bytes(Sample::Pair(7, 0x0102)), [2, 7, 2, 1]);
        let named = |value| Sample::Named { value, left_out: 9 };
        assert_eq!(bytes(named(None)), [3, 0]);
        assert_eq!(bytes(named(Some(5))), [3, 1, 5, 0, 0, 0]);
    }

    #[test]
    fn the_encoding_is_prefix_free() {
        let mut chooser = RandomChooser::default();
        let stream = chooser.stream("samples");
        chooser.reset(1);
        let mut draw = |bound| chooser.below(stream, "value", bound);
        let samples: Vec<Sample> = (0..500).map(|_| Sample::any(&mut draw)).collect();
        for one in &samples {
            for other in &samples {
                let begins = bytes(*other).starts_with(&bytes(*one));
                assert_eq!(begins, one == other, "{one:?} {other:?}");
            }
        }
    }
}
