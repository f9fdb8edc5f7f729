//! Emulation of the processor's time counter, whose reads trap under `PR_SET_TSC`.

/// The period of a server's counter. Below 1 MHz, Valkey's `monotonicInit_aarch64` falls back to
/// `clock_gettime`, which needs no trap.
pub const SERVER_TICK_NANOS: u64 = 2_000;

// The instructions `mrs x0, NAME`.
const CNTFRQ_EL0: u32 = 0xd53b_e000;
const CNTVCT_EL0: u32 = 0xd53b_e040;
const CNTVCTSS_EL0: u32 = 0xd53b_e0c0;
const DESTINATION_BITS: u32 = 0x1f;

/// Executes `instruction` if it reads the counter or its frequency, and returns whether it does.
/// `read_clock` returns nanoseconds.
pub fn emulate_counter(
    instruction: u32,
    registers: &mut [u64; 31],
    tick_nanos: u64,
    read_clock: impl FnOnce() -> u64,
) -> bool {
    let value = match instruction & !DESTINATION_BITS {
        CNTFRQ_EL0 => 1_000_000_000 / tick_nanos,
        CNTVCT_EL0 | CNTVCTSS_EL0 => read_clock() / tick_nanos,
        _ => return false,
    };

    // Register 31 discards the value.
    if let Some(destination) = registers.get_mut((instruction & DESTINATION_BITS) as usize) {
        *destination = value;
    }
    true
}
