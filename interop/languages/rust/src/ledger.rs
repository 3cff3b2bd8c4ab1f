//! The directory passed to the program, and the ledger in it that records executed steps.

use std::fs::OpenOptions;
use std::io::{Result, Write};
use std::path::PathBuf;

/// Returns the path of a file in the directory that contains the ledger and the gates.
pub fn file(name: &str) -> PathBuf {
    PathBuf::from(std::env::args().nth(2).unwrap()).join(name)
}

/// Appends a line to the ledger with a single write.
pub fn note(what: &str) -> Result<()> {
    let mut ledger = OpenOptions::new().append(true).create(true).open(file("ledger"))?;
    ledger.write_all(format!("{what}\n").as_bytes())
}

/// Records an attempt in the ledger. Returns the total number of attempts, including those in
/// earlier processes.
pub fn tried(invocation: &str, what: &str) -> Result<u32> {
    note(&format!("{invocation}:{what}"))?;
    times_tried(invocation, what)
}

pub fn times_tried(invocation: &str, what: &str) -> Result<u32> {
    let attempt = format!("{invocation}:{what}");
    let ledger = std::fs::read_to_string(file("ledger"))?;
    Ok(ledger.lines().filter(|line| *line == attempt).count() as u32)
}
