//! Renders the report page of an active run from its history so far.

use std::collections::HashMap;
use std::fs::File;
use std::io::{self, BufReader, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use faultbench_checkers::formats::{Format, ReadOptions};
use faultbench_checkers::history::Pairing;
use parking_lot::Mutex;

use crate::report::html::logs::LogPane;
use crate::report::html::survey::Survey;
use crate::report::html::{self, PageContent, lookup};
use crate::text::names::counted;
use crate::verdict::run_dir::RunDir;
use crate::verdict::run_dir::listing;

/// Maximum number of cached runs. Usually only one run is active.
const RUNS_MAX: usize = 8;

/// Caches the state of active runs, so that each request reads only new lines.
#[derive(Default)]
pub struct Live(Mutex<HashMap<PathBuf, Followed>>);

#[derive(Default)]
struct Followed {
    survey: Survey,
    pairing: Pairing,
    /// Bytes of the history read so far.
    read: u64,
}

impl Live {
    pub fn page(&self, run: &Path) -> io::Result<String> {
        let dir = RunDir::open(run);
        let survey = {
            let mut runs = self.0.lock();
            if runs.len() >= RUNS_MAX && !runs.contains_key(run) {
                runs.clear();
            }
            let followed = runs.entry(run.to_owned()).or_default();
            followed.catch_up(&dir.history())?;
            followed.survey.clone()
        };
        let setting = listing::setting(&dir).ok_or(io::ErrorKind::InvalidData)?;
        let title = format!("{} {}", setting.target_name(), setting.workload);
        let sentence = format!(
            "{title}, {} so far",
            counted(survey.calls.len(), "operation")
        );
        let details = lookup::details(survey, &dir.history(), None)?;
        let details = details.with_logs(LogPane::of(&dir, None));
        Ok(html::page(
            &PageContent::going_on(&title, &sentence, &setting),
            details,
        ))
    }
}

impl Followed {
    fn catch_up(&mut self, history: &Path) -> io::Result<()> {
        let mut file = File::open(history)?;
        let length = file.metadata()?.len();
        file.seek(SeekFrom::Start(self.read))?;
        let mut text = Vec::new();
        file.take(length.saturating_sub(self.read))
            .read_to_end(&mut text)?;
        // The last line may be incomplete.
        text.truncate(
            text.iter()
                .rposition(|byte| *byte == b'\n')
                .map_or(0, |end| end + 1),
        );
        if text.is_empty() {
            return Ok(());
        }
        self.read += text.len() as u64;
        let options = ReadOptions {
            format: Format::from_name("json-lines"),
            ..ReadOptions::default()
        };
        let input = Box::new(BufReader::new(io::Cursor::new(text)));
        let pairing = &mut self.pairing;
        let read = self.survey.read(input, "the history", options, pairing);
        read.map_err(io::Error::other)
    }
}
