//! The plan file: JSON with one fault or operation per line, so it is easy to diff and edit.

mod version1;

use std::borrow::Cow;
use std::fmt::Display;
use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read, Write};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use version1::OldFault;

use super::{OPS_MAX, PLAN_VERSION, Plan, PlanError, PlannedFault, PlannedOp, Setting};
use crate::text::digest::sha256_of_output;
use crate::text::file::{Replacement, editable};
use crate::text::json;

const PLAN_BYTES_MAX: u64 = OPS_MAX * 128;

/// A serialized plan. The fault type depends on the format version.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Document<Fault> {
    setting: Setting,
    faults: Vec<Fault>,
    ops: Vec<PlannedOp>,
}

/// Just enough of the file to determine its version.
#[derive(Deserialize)]
struct Head {
    setting: Versioned,
}

#[derive(Deserialize)]
struct Versioned {
    version: u32,
}

const OLDEST: u32 = 1;

#[derive(Debug, thiserror::Error)]
pub enum PlanFileError {
    #[error("cannot read the file: {0}")]
    Io(#[from] io::Error),
    #[error("the file is not valid UTF-8; save it as UTF-8")]
    NoText,
    #[error(
        "not a plan: {0}; expected an object with `setting`, `faults` and `ops`, like a run's \
         plan.json or the output of `faultbench plan`"
    )]
    NoPlan(serde_json::Error),
    #[error(
        "invalid plan (format version {version}): {error}; fix the file, or generate a new plan \
         with `faultbench plan`"
    )]
    Json {
        version: u32,
        error: serde_json::Error,
    },
    #[error(
        "the plan has version {found}, but this faultbench reads versions {OLDEST} to \
         {PLAN_VERSION}; upgrade faultbench or generate a new plan"
    )]
    Version { found: u32 },
    #[error(transparent)]
    Plan(#[from] PlanError),
    #[error("the file is longer than {PLAN_BYTES_MAX} bytes")]
    TooLong,
}

impl Plan {
    /// Writes the plan. Equal plans produce identical output.
    pub fn write(&self, mut out: impl Write) -> io::Result<()> {
        write!(out, "{{\n\"setting\": ")?;
        out.write_all(&serde_json::to_vec_pretty(&self.setting)?)?;
        write_lines(&mut out, "faults", &self.faults)?;
        write_lines(&mut out, "ops", &self.ops)?;
        out.write_all(b"\n}\n")
    }

    /// The SHA-256 of the plan's file.
    pub fn hash(&self) -> String {
        sha256_of_output(|hasher| self.write(hasher)).expect("hashing cannot fail")
    }

    pub fn save(&self, path: &Path) -> Result<(), String> {
        let written = Replacement::of(path).and_then(|file| {
            let mut out = BufWriter::new(file);
            self.write(&mut out)?;
            out.into_inner()?.finish()
        });
        written.map_err(|error| format!("cannot write {}: {error}", path.display()))
    }

    /// Like [`Plan::save`], but takes another name if the file was edited. Returns its path.
    pub(crate) fn save_beside_edits(&self, path: &Path) -> Result<PathBuf, String> {
        let mut bytes = Vec::new();
        let written = self
            .write(&mut bytes)
            .and_then(|()| editable::write(path, &bytes));
        written.map_err(|error| format!("cannot write {}: {error}", path.display()))
    }

    /// Reads a plan file. Errors include the path.
    pub fn load(path: &Path) -> Result<Plan, String> {
        let named = |error: &dyn Display| format!("{}: {error}", path.display());
        let file = File::open(path).map_err(|error| named(&format!("cannot open it: {error}")))?;
        let mut plan = Plan::read(BufReader::new(file)).map_err(|error| named(&error))?;
        let dir = super::portable::dir_of(path);
        plan.setting.recall_secrets(path);
        plan.setting.locate(dir);
        if let Some(manifest) = super::manifest::Manifest::read(dir)? {
            manifest.relocate(dir, &mut plan.setting);
        }
        Ok(plan)
    }

    /// Reads and validates a plan of any supported version.
    pub fn read(input: impl Read) -> Result<Plan, PlanFileError> {
        let mut bytes = Vec::new();
        let read = input.take(PLAN_BYTES_MAX + 1).read_to_end(&mut bytes)?;
        if read as u64 > PLAN_BYTES_MAX {
            return Err(PlanFileError::TooLong);
        }
        let text = String::from_utf8(bytes).map_err(|_| PlanFileError::NoText)?;
        // Some Windows editors prepend a byte-order mark.
        let mut text = Cow::Borrowed(text.strip_prefix('\u{feff}').unwrap_or(&text));
        let head: Head = json::from_str(&text).or_else(|error| {
            text = Cow::Owned(without_trailing_commas(&text));
            json::from_str(&text).map_err(|_| PlanFileError::NoPlan(error))
        })?;
        let version = head.setting.version;
        let wrong = |error| PlanFileError::Json { version, error };
        let mut plan = match version {
            OLDEST => {
                let old: Document<OldFault> = json::from_str(&text).map_err(wrong)?;
                let nodes = old.setting.nodes;
                old.with_faults(|fault| fault.converted(nodes))
            }
            PLAN_VERSION => {
                let document: Document<PlannedFault> = json::from_str(&text).map_err(wrong)?;
                document.with_faults(|fault| fault)
            }
            found => return Err(PlanFileError::Version { found }),
        };
        plan.setting.version = PLAN_VERSION;
        plan.validate()?;
        Ok(plan)
    }
}

impl<Fault> Document<Fault> {
    fn with_faults(self, converted: impl FnMut(Fault) -> PlannedFault) -> Plan {
        Plan {
            setting: self.setting,
            faults: self.faults.into_iter().map(converted).collect(),
            ops: self.ops,
        }
    }
}

/// Replaces trailing commas with spaces, so that users can delete the last line of a list.
fn without_trailing_commas(text: &str) -> String {
    let mut bytes = text.as_bytes().to_vec();
    let (mut comma, mut is_quoted, mut is_escaped) = (None, false, false);
    for at in 0..bytes.len() {
        match bytes[at] {
            _ if is_escaped => is_escaped = false,
            b'\\' if is_quoted => is_escaped = true,
            b'"' => (is_quoted, comma) = (!is_quoted, None),
            _ if is_quoted => {}
            b',' => comma = Some(at),
            b']' | b'}' => {
                if let Some(comma) = comma.take() {
                    bytes[comma] = b' ';
                }
            }
            other if other.is_ascii_whitespace() => {}
            _ => comma = None,
        }
    }
    String::from_utf8(bytes).expect("replacing ASCII bytes preserves UTF-8")
}

fn write_lines<T: Serialize>(out: &mut impl Write, name: &str, items: &[T]) -> io::Result<()> {
    write!(out, ",\n\"{name}\": [")?;
    for (n, item) in items.iter().enumerate() {
        out.write_all(if n == 0 { b"\n" } else { b",\n" })?;
        out.write_all(&serde_json::to_vec(item)?)?;
    }
    out.write_all(b"\n]")
}
