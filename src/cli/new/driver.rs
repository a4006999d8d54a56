//! `faultbench new driver`: writes a driver for a storage engine, and its target file.

use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};

use crate::cli::CommandResult;
use crate::targets::ready::{DRIVER_TARGET, GO_DRIVER, PYTHON_DRIVER, RUST_DRIVER};
use crate::text::shell;
use crate::verdict::Exit;

const TARGET_FILE: &str = "engine.toml";

#[derive(Args)]
pub struct DriverArgs {
    /// The driver's language
    #[arg(long, value_enum, default_value = "python")]
    lang: Language,

    /// The directory for the files
    #[arg(default_value = ".")]
    dir: PathBuf,
}

#[derive(Clone, Copy, ValueEnum)]
enum Language {
    Python,
    Go,
    Rust,
}

pub fn main(DriverArgs { lang, dir }: &DriverArgs) -> CommandResult {
    let driver = match lang {
        Language::Python => PYTHON_DRIVER,
        Language::Go => GO_DRIVER,
        Language::Rust => RUST_DRIVER,
    };
    let target = DRIVER_TARGET
        .replace("COMMAND", driver.command)
        .replace("GRAMMAR", driver.grammar);
    super::write(&[driver.files, &[(TARGET_FILE, &target)]].concat(), dir)?;
    let build = driver.build.map(|it| format!(", and build it with `{it}`"));
    let target = dir.join(TARGET_FILE);
    let target = target.strip_prefix(Path::new(".")).unwrap_or(&target);
    outln!(
        "Edit {} so that it calls your engine{}. Then run:\n\n    faultbench campaign {} --time-limit 2m",
        driver.files[0].0,
        build.unwrap_or_default(),
        shell::quote(&target.to_string_lossy())
    );
    Ok(Exit::Valid)
}
