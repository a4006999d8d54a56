//! Finds the container images of a plan, and records them in it.
//!
//! A name is looked up once per process, before the sandbox starts. All runs of a series therefore
//! use the same images, and none needs an engine.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

use parking_lot::Mutex;

use crate::host::container::has_many_ids;
use crate::host::image::{Image, Store, is_same_name};
use crate::plan::Setting;
use crate::plan::images::{Ids, PlannedImage};
use crate::targets::ready::cache::in_cache;
use crate::targets::{self, Target};
use crate::text::names;
use crate::topology::node::NodeId;

/// The images of a run.
#[derive(Debug, Clone)]
pub struct Images {
    by_name: BTreeMap<String, Found>,
    pub ids: Ids,
}

#[derive(Debug, Clone)]
struct Found {
    image: Image,
    archive: Option<PathBuf>,
    /// Where it came from, in words.
    source: String,
}

impl Default for Images {
    fn default() -> Images {
        let (by_name, ids) = (BTreeMap::new(), Ids::Single);
        Images { by_name, ids }
    }
}

/// The user's cache of images.
pub fn store() -> Result<Store, String> {
    let dir = in_cache("images", Path::canonicalize);
    dir.map(Store::at)
        .map_err(|problem| format!("cannot keep images in {problem}"))
}

/// The name of the node's image, with its placeholders expanded.
fn name_of(target: &Target, node: NodeId) -> Option<String> {
    let unknown = vec![Ipv4Addr::UNSPECIFIED; target.description.layout.len()];
    let place = target.place(node, &unknown, Path::new("/"));
    Some(target.render(&target.description.container(node)?.image, &place))
}

impl Images {
    /// Fetches and unpacks the images that are not in the cache.
    pub fn of(target: &Target, setting: &Setting) -> Result<Images, String> {
        Images::in_store(store, target, setting)
    }

    /// `store` is called only if the target has images.
    pub(super) fn in_store(
        store: impl Fn() -> Result<Store, String>,
        target: &Target,
        setting: &Setting,
    ) -> Result<Images, String> {
        let nodes = NodeId::all(target.description.layout.len());
        let names = BTreeSet::from_iter(nodes.filter_map(|node| name_of(target, node)));
        if names.is_empty() {
            return Ok(Images::default());
        }
        let is_used = |given: &&String| names.iter().any(|name| is_same_name(name, given));
        if let Some(unused) = setting.images.keys().find(|given| !is_used(given)) {
            let missing = names::missing("image", unused, names.iter().map(String::as_str));
            return Err(match setting.images[unused].digest {
                Some(_) => format!("the plan ran image {unused}, but the target no longer has it"),
                None => format!("--image: {missing}"),
            });
        }
        let (ids, store) = (ids(setting)?, store()?);
        let mut by_name = BTreeMap::new();
        for name in names {
            let mut given = setting.images.iter();
            let planned = given.find(|(given, _)| is_same_name(&name, given));
            let planned = planned.map(|(_, it)| it.clone()).unwrap_or_default();
            let found = find_once(&store, &name, planned);
            let compose = target.description.composed.as_ref();
            let build = compose.and_then(|compose| compose.builds.get(&name));
            let build = build.map_or(String::new(), |it| format!("\nTo build it, run: {it}"));
            let found = found.map_err(|problem| format!("image {name}: {problem}{build}"))?;
            by_name.insert(name, found);
        }
        Ok(Images { by_name, ids })
    }

    /// `None` if the node runs this machine's programs.
    pub fn of_node(&self, target: &Target, node: NodeId) -> Option<&Image> {
        Some(&self.by_name.get(&name_of(target, node)?)?.image)
    }
}

/// A replay uses the recorded ids if it can.
fn ids(setting: &Setting) -> Result<Ids, String> {
    let has_run = setting.images.values().any(|image| image.digest.is_some());
    match setting.ids {
        None | Some(Ids::Real) if setting.virtual_time.is_some() || has_many_ids() => Ok(Ids::Real),
        Some(_) if setting.virtual_time.is_some() && has_run => Ok(Ids::Real),
        Some(_) if setting.virtual_time.is_some() => {
            Err("--virtual always has real ids; remove --ids".to_owned())
        }
        Some(Ids::Real) if !has_run => {
            Err("--ids real needs root or --virtual; try --ids range".to_owned())
        }
        None | Some(Ids::Real | Ids::Single) => Ok(Ids::Single),
        Some(Ids::Range) => Ok(Ids::Range),
    }
}

fn find_once(store: &Store, name: &str, planned: PlannedImage) -> Result<Found, String> {
    static FOUND: Mutex<Vec<(String, PlannedImage, Found)>> = Mutex::new(Vec::new());
    let mut all = FOUND.lock();
    if let Some((.., found)) = all.iter().find(|it| it.0 == name && it.1 == planned) {
        return Ok(found.clone());
    }
    let (image, source) = match (&planned.digest, &planned.archive) {
        (Some(digest), archive) => {
            let image = recorded(store, name, digest, archive.as_deref())?;
            (image, "as the plan records".to_owned())
        }
        (None, Some(archive)) => (
            store.import(archive, name)?,
            format!("from {}", archive.display()),
        ),
        (None, None) => {
            let (image, source) = store.find(name).map_err(|answers| {
                format!(
                    "cannot get it ({answers}); pull or build it with Docker or Podman, or pass \
                     --image {name}=ARCHIVE"
                )
            })?;
            (image, source.to_string())
        }
    };
    let archive = planned.archive.clone();
    let found = Found {
        image,
        archive,
        source,
    };
    all.push((name.to_owned(), planned, found.clone()));
    Ok(found)
}

/// The image that a plan was run with. No other image will do.
fn recorded(
    store: &Store,
    name: &str,
    digest: &str,
    archive: Option<&Path>,
) -> Result<Image, String> {
    if let Some(image) = store.get(digest)? {
        return Ok(image);
    }
    let is_it = |image: &Image| image.digest == digest;
    let of_archive = || store.import(archive?, name).ok().filter(is_it);
    let by_digest = || store.find_digest(digest).ok().flatten();
    let by_name = || Some(store.find(name).ok()?.0).filter(is_it);
    of_archive().or_else(by_digest).or_else(by_name).ok_or_else(|| {
        format!(
            "the plan was run with {digest}, which is not in the cache or in an engine; load that \
             image, or remove its `digest` from the plan to use the current one"
        )
    })
}

/// `None` unless the plan has images. Other problems with the target are reported elsewhere.
fn of_plan(setting: &Setting) -> Result<Option<Images>, String> {
    let has_containers = || targets::describe(&setting.target).is_ok_and(|it| it.has_containers());
    if setting.simulated || !has_containers() {
        if setting.ids.is_some() || !setting.images.is_empty() {
            return Err("the target has no `image`, so --image and --ids do not apply".to_owned());
        }
        return Ok(None);
    }
    Images::of(&targets::build(setting)?, setting).map(Some)
}

/// Records the digests and the kind of ids.
pub fn pin(setting: &mut Setting) -> Result<(), String> {
    if let Some(images) = of_plan(setting)? {
        let planned = |(name, found): (String, Found)| {
            let (digest, archive) = (Some(found.image.digest), found.archive);
            (name, PlannedImage { digest, archive })
        };
        setting.images = images.by_name.into_iter().map(planned).collect();
        setting.ids = Some(images.ids);
    }
    Ok(())
}

/// Prints the digests and the kind of ids, each only once.
pub fn announce(setting: &Setting) -> Result<(), String> {
    static SAID: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let Some(images) = of_plan(setting)? else {
        return Ok(());
    };
    let ids = match (images.ids, setting.ids) {
        (Ids::Real, _) => "real",
        (Ids::Range, _) => "range",
        (Ids::Single, Some(Ids::Real)) => "single, because the plan's real ids need root",
        (Ids::Single, _) => "single (for images that need several users, try --ids range)",
    };
    let found = images.by_name.iter();
    let lines =
        found.map(|(name, it)| format!("image {name}: {} ({})", it.image.digest, it.source));
    for line in lines.chain([format!("user ids in containers: {ids}")]) {
        if SAID.lock().insert(line.clone()) {
            errln!("{line}");
        }
    }
    Ok(())
}
