//! `faultbench index`: lists all saved runs on one page.

use std::path::{Component, Path, PathBuf};

use clap::Args;

use super::store_dir::StoreDir;
use super::{CommandResult, Failure};
use crate::report::index::{self, Place, campaigns};
use crate::text::file::replace;
use crate::verdict::Exit;
use crate::verdict::run_dir::listing;

/// Write a static HTML index of all campaigns and runs, with links to their reports
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench index --html store/index.html
  faultbench index --results-dir ci/store --html public/runs.html")]
pub struct IndexArgs {
    #[command(flatten)]
    store: StoreDir,

    /// The file to write
    #[arg(long, value_name = "FILE")]
    html: PathBuf,
}

pub fn main(args: &IndexArgs) -> CommandResult {
    let failed = |path: &Path, error: &dyn std::fmt::Display| {
        Failure::usage(format!("{}: {error}", path.display()))
    };
    let store = args
        .store
        .canonicalize()
        .map_err(|error| failed(&args.store, &error))?;
    let runs = listing::runs(&store).map_err(|error| failed(&store, &error))?;
    let campaigns = campaigns::list(&store);
    let folder = match args.html.parent() {
        Some(folder) if folder != Path::new("") => folder,
        _ => Path::new("."),
    };
    let folder = folder
        .canonicalize()
        .map_err(|error| failed(folder, &error))?;
    let place = Place {
        store: &relative_url(&folder, &store),
        is_served: false,
    };
    replace(&args.html, index::page(&runs, &campaigns, &place))
        .map_err(|error| failed(&args.html, &error))?;
    outln!(
        "{} in {}",
        index::title(&runs, &campaigns),
        args.html.display()
    );
    Ok(Exit::Valid)
}

/// The relative URL from one directory to another. It is empty or ends with a slash.
fn relative_url(from: &Path, to: &Path) -> String {
    let (from, to): (Vec<Component>, Vec<Component>) =
        (from.components().collect(), to.components().collect());
    let shared = from.iter().zip(&to).take_while(|(a, b)| a == b).count();
    let ups = from[shared..].iter().map(|_| "..".into());
    let downs = to[shared..]
        .iter()
        .map(|name| name.as_os_str().to_string_lossy());
    ups.chain(downs).map(|name| format!("{name}/")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_lead_from_the_page_to_the_store() {
        let relative_url = |from, to| relative_url(Path::new(from), Path::new(to));
        assert_eq!(relative_url("/a/store", "/a/store"), "");
        assert_eq!(relative_url("/a", "/a/store"), "store/");
        assert_eq!(relative_url("/a/public/x", "/a/store"), "../../store/");
    }
}
