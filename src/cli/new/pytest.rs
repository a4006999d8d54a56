//! `faultbench new pytest`: writes the wheel's Python package, for those who have only the binary.

use std::path::PathBuf;

use clap::Args;

use crate::cli::CommandResult;
use crate::verdict::Exit;

const PACKAGE: &[(&str, &str)] = &[
    (
        "__init__.py",
        include_str!("../../python/faultbench/__init__.py"),
    ),
    (
        "pytest_plugin.py",
        include_str!("../../python/faultbench/pytest_plugin.py"),
    ),
];
const CONFTEST: &str = "conftest.py";
/// Unlike an entry in `pytest_plugins`, this also works where the wheel is installed. Only some of
/// pytest's import modes put the file's directory on the path.
const IMPORT: &str = "\
import os
import sys

sys.path.append(os.path.dirname(os.path.abspath(__file__)))
from faultbench.pytest_plugin import *  # noqa: E402, F403";

/// Write the pytest fixture `cluster`, which otherwise comes with the wheel
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench new pytest
  faultbench new pytest my-project")]
pub struct PytestArgs {
    /// The directory in which you run pytest
    #[arg(default_value = ".")]
    dir: PathBuf,
}

pub fn main(PytestArgs { dir }: &PytestArgs) -> CommandResult {
    super::write(PACKAGE, &dir.join("faultbench"))?;
    let conftest = dir.join(CONFTEST);
    if conftest.symlink_metadata().is_ok() {
        outln!("Add these lines to {}:\n\n{IMPORT}\n", conftest.display());
    } else {
        super::write(&[(CONFTEST, &format!("{IMPORT}\n"))], dir)?;
    }
    outln!("Start your tests with `faultbench run TARGET -- pytest`.");
    Ok(Exit::Valid)
}
