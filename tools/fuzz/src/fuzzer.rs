//! The entry point of the programs in `fuzz_targets/`. Under libFuzzer a program fuzzes its target;
//! otherwise it runs the files named on its command line.

use crate::targets::Target;

/// Defines the program for the target with this name.
#[macro_export]
macro_rules! program {
    ($name:literal) => {
        #[cfg(fuzzing)]
        libfuzzer_sys::fuzz_target!(|input: &[u8]| {
            if let Ok(text) = std::str::from_utf8(input) {
                ($crate::Target::named($name).body)(text);
            }
        });

        #[cfg(fuzzing)]
        libfuzzer_sys::fuzz_mutator!(|data: &mut [u8], size: usize, max_size: usize, seed: u32| {
            static INPUTS: std::sync::OnceLock<$crate::Inputs> = std::sync::OnceLock::new();
            // Use libFuzzer's coverage-guided mutations half of the time.
            if seed % 2 == 0 {
                return libfuzzer_sys::fuzzer_mutate(data, size, max_size);
            }
            let inputs = INPUTS.get_or_init(|| $crate::Inputs::of($crate::Target::named($name)));
            let text = String::from_utf8_lossy(&data[..size]);
            let mutated = inputs.mutate(&text, seed.into());
            let length = mutated.len().min(max_size);
            data[..length].copy_from_slice(&mutated.as_bytes()[..length]);
            length
        });

        #[cfg(not(fuzzing))]
        fn main() -> std::io::Result<()> {
            $crate::replay($name)
        }
    };
}

/// Runs the named target on each file given on the command line.
///
/// # Errors
/// If a file cannot be read.
pub fn replay(name: &str) -> std::io::Result<()> {
    for path in std::env::args().skip(1) {
        (Target::named(name).body)(&std::fs::read_to_string(path)?);
    }
    Ok(())
}
