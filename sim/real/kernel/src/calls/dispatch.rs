//! Finds the handler of a system call, and gives it typed arguments.

use super::{CallResult, Caller};
use crate::arch::Sysno;
use crate::error::{CallError, unsupported};
use crate::support::{self, Support};

/// The type of an argument. The upper half of an `int`'s register is undefined.
pub(crate) trait FromRegister {
    fn from_register(register: u64) -> Self;
}

macro_rules! integers_from_registers {
    ($($integer:ty),*) => {$(
        impl FromRegister for $integer {
            fn from_register(register: u64) -> $integer {
                register as $integer
            }
        }
    )*};
}
integers_from_registers!(i32, u32, i64, u64, usize);

/// The function that serves one system call.
pub(crate) struct CallHandler<C> {
    pub(crate) number: Sysno,
    pub(crate) parameters: &'static [&'static str],
    pub(crate) serve: fn(&mut C, [u64; 6]) -> CallResult,
}

/// Returns a family's list of [`CallHandler`]. Each entry names a call and its parameters, which
/// take their types from the expression that serves it.
macro_rules! system_calls {
    ($caller:ident: $kind:ty; $($name:ident($($parameter:ident $(: $type:ty)?),*) => $serve:expr,)*) => {
        vec![$($crate::calls::CallHandler {
            number: $crate::arch::Sysno::$name,
            parameters: &[$(stringify!($parameter)),*],
            serve: |$caller: &mut $kind, [$($parameter,)* ..]| {
                // Not every handler needs the caller.
                let _ = &$caller;
                $(let $parameter $(: $type)? = $crate::calls::FromRegister::from_register($parameter);)*
                $serve
            },
        }),*]
    };
}
pub(crate) use system_calls;

/// The handlers of one transport, by call number.
pub(crate) struct HandlerTable<C>(Vec<Option<CallHandler<C>>>);

impl<C: Caller> HandlerTable<C> {
    /// Combines the shared families with a transport's own.
    pub(crate) fn new(
        transport_families: impl IntoIterator<Item = Vec<CallHandler<C>>>,
    ) -> HandlerTable<C> {
        let mut table: Vec<_> = (0..Sysno::table_size()).map(|_| None).collect();
        for handler in super::shared_families()
            .into_iter()
            .chain(transport_families)
            .flatten()
        {
            let number = handler.number;
            let previous = table[number.id() as usize].replace(handler);
            assert!(previous.is_none(), "{number} has two handlers");
        }
        HandlerTable(table)
    }

    pub(crate) fn get(&self, number: Sysno) -> Option<&CallHandler<C>> {
        self.0[number.id() as usize].as_ref()
    }

    /// Makes one attempt at a call.
    pub(crate) fn serve(&self, caller: &mut C, number: Sysno, registers: [u64; 6]) -> CallResult {
        let handler = self.get(number);
        let result = check_support(caller, number, registers).and_then(|()| match handler {
            Some(handler) => (handler.serve)(caller, registers),
            None => unsupported(number.name()),
        });
        let used = handler.map_or(0, |handler| handler.parameters.len());
        caller.log_call(number, &registers[..used], &result)?;
        result
    }
}

fn check_support(
    caller: &mut impl Caller,
    number: Sysno,
    registers: [u64; 6],
) -> Result<(), CallError> {
    support::classify(number, registers, |name, support| {
        match support {
            Support::Exact => {}
            Support::Approximate(_) => caller.on_approximation(name),
            Support::Absent(errno) => return Err(errno.into()),
        }
        Ok(())
    })
}
