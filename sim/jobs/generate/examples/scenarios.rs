//! Prints the random scenarios of a range of seeds, as one line of JSON each.
//! With `hosted`, they can also run on real servers.
//!
//! ```sh
//! cargo run -p rebound-generate --example scenarios -- 0 1000
//! ```

use std::error::Error;
use std::io::Write;

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (first, end, is_hosted) = match arguments.as_slice() {
        [first, end] => (first, end, false),
        [first, end, backend] if backend == "hosted" => (first, end, true),
        _ => return Err("usage: scenarios FIRST END [hosted], where END is excluded".into()),
    };

    let mut out = std::io::stdout().lock();
    for seed in first.parse()?..end.parse()? {
        let scenario = if is_hosted {
            rebound_generate::hosted(seed)
        } else {
            rebound_generate::scenario(seed)
        };
        writeln!(out, "{scenario}")?;
    }
    Ok(())
}
