//! SVG and DOT diagrams of dependency cycles and of the lattice of consistency models.
//!
//! Each SVG can be embedded in HTML or saved as a file. It inherits the text colour and is legible
//! on light and dark backgrounds. No information is conveyed by colour alone.

pub mod cycle;
mod dot;
pub mod ink;
pub mod lattice;

use std::path::{Path, PathBuf};
use std::{fs, io};

use faultbench_checkers::check::report::Report;

use cycle::Cycle;
use lattice::Standing;

use crate::text::file::replace;

/// Maximum number of cycles drawn per report.
pub const CYCLES_MAX: usize = 16;

/// Creates `dir` and writes `cycle-N.{svg,dot}` for each cycle, plus `lattice.{svg,dot}` if
/// consistency models were checked. Returns the paths written.
pub fn write(dir: &Path, report: &Report) -> io::Result<Vec<PathBuf>> {
    let named = |path: &Path, error: io::Error| {
        io::Error::new(error.kind(), format!("{}: {error}", path.display()))
    };
    fs::create_dir_all(dir).map_err(|error| named(dir, error))?;
    let mut files = Vec::new();
    let cycles = report.findings.iter().filter_map(Cycle::of);
    for (number, cycle) in (1..).zip(cycles.take(CYCLES_MAX)) {
        files.push((format!("cycle-{number}.svg"), cycle.svg()));
        files.push((format!("cycle-{number}.dot"), cycle.dot()));
    }
    if let Some(standing) = Standing::of(report) {
        files.push(("lattice.svg".to_owned(), standing.svg()));
        files.push(("lattice.dot".to_owned(), standing.dot()));
    }
    let write = |(name, text): (String, String)| {
        let path = dir.join(name);
        replace(&path, text).map_err(|error| named(&path, error))?;
        Ok(path)
    };
    files.into_iter().map(write).collect()
}

#[cfg(test)]
mod tests;
