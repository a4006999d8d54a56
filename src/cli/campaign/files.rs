//! A campaign's page and results, in its directory in the store.

use std::fs;

use serde::Deserialize;

use crate::backend::RunError;
use crate::cli::{Failure, matrix};
use crate::report::campaign as report;
use crate::series::campaign::{Campaign, Combination, Earlier};
use crate::series::gate::journal::{Folder, Reader};
use crate::verdict::run_dir::cannot_write;

pub const PAGE: &str = "report.html";
/// What `--json` prints, from which a campaign is resumed.
const RESULTS: &str = "report.json";

/// The part of `RESULTS` that a campaign goes on from.
#[derive(Deserialize)]
struct Stored {
    combinations: Vec<Combination>,
}

/// Writes the page and the results. A campaign that is killed leaves the previous ones.
pub fn save(campaign: &Campaign, folder: &Folder) -> Result<(), RunError> {
    let json =
        serde_json::to_string(campaign).map_err(|error| RunError::Harness(error.to_string()))?;
    for (name, text) in [(PAGE, report::page(campaign)), (RESULTS, json)] {
        let file = folder.path().join(name);
        let new = file.with_extension("half");
        let written = fs::write(&new, text).and_then(|()| fs::rename(&new, &file));
        written.map_err(|error| RunError::Harness(cannot_write(&file, &error)))?;
    }
    Ok(())
}

pub fn earlier(folder: &Folder) -> Result<Earlier, Failure> {
    let journal = Reader::new(folder).new_records();
    Ok(Earlier {
        journal: journal.map_err(|error| matrix::broken(folder, error))?,
        combinations: drawn_earlier(folder)?,
    })
}

/// The combinations of the previous campaign. Older versions kept only a journal of single faults.
fn drawn_earlier(folder: &Folder) -> Result<Vec<Combination>, Failure> {
    let file = folder.path().join(RESULTS);
    if !file.exists() {
        return Ok(Vec::new());
    }
    let text = fs::read(&file).map_err(|error| matrix::broken(folder, error))?;
    let earlier: Stored = serde_json::from_slice(&text).map_err(|error| {
        let file = file.display();
        Failure::usage(format!(
            "{file}: {error}; expected a campaign's results; omit --resume to start again"
        ))
    })?;
    Ok(earlier.combinations)
}
