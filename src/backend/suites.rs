//! Finds the test commands that a target's containers have, in their images or in bind mounts.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use faultbench_workloads::suite::Suite;

use super::images::Images;
use crate::host::files::resolve;
use crate::plan::Setting;
use crate::targets;
use crate::targets::description::container::{Origin, Volume};
use crate::targets::description::suites::{Templates, entries};
use crate::topology::node::NodeId;

/// Each directory in this one is a template.
const TEMPLATES: &str = "/opt/antithesis/test/v1";

/// The files that a container will see.
struct View {
    image: PathBuf,
    /// The place of each bind mount in the container, and its source.
    binds: Vec<(PathBuf, PathBuf)>,
}

/// Fetches the images that are not in the cache.
pub fn in_containers(setting: &Setting) -> Result<Vec<Suite>, String> {
    let target = targets::build(setting)?;
    let (images, description) = (Images::of(&target, setting)?, &target.description);
    let mut templates = Templates::default();
    for (node, kind) in NodeId::all(description.layout.len()).zip(&description.layout) {
        let found = images.of_node(&target, node).zip(kind.container.as_ref());
        let Some((image, container)) = found.filter(|_| !kind.once) else {
            continue;
        };
        let mut view = View {
            image: image.root(),
            binds: Vec::new(),
        };
        for text in &container.volumes {
            let volume = Volume::parse(text, &description.dir)?;
            if let Origin::Bind(source) = volume.origin {
                view.binds.push((volume.target, source));
            }
        }
        for template in view.entries(Path::new(TEMPLATES)) {
            let dir = format!("{TEMPLATES}/{template}");
            for name in view.entries(Path::new(&dir)) {
                let file = view.on_host(&Path::new(&dir).join(&name));
                let added = templates.add((&dir, &name), &file, Some(&kind.name));
                added.map_err(|problem| format!("{}: {problem}", kind.name))?;
            }
        }
    }
    templates.finish()
}

impl View {
    fn on_host(&self, path: &Path) -> PathBuf {
        let bound = |path: &Path| {
            let below = |(place, source): &(PathBuf, PathBuf)| {
                let rest = path.strip_prefix(place).ok()?;
                Some((
                    rest.iter().count(),
                    PathBuf::from_iter(source.iter().chain(rest)),
                ))
            };
            self.binds.iter().filter_map(below).min().map(|(_, it)| it)
        };
        let in_image = resolve(&self.image, path).unwrap_or_default();
        let bound = bound(path).or_else(|| bound(&Path::new("/").join(&in_image)));
        bound.unwrap_or_else(|| self.image.join(in_image))
    }

    fn entries(&self, dir: &Path) -> BTreeSet<String> {
        let mounted = self.binds.iter().filter_map(|(place, _)| {
            let name = place.strip_prefix(dir).ok()?.iter().next()?.to_str()?;
            (!name.starts_with("helper_")).then(|| name.to_owned())
        });
        mounted.chain(entries(&self.on_host(dir))).collect()
    }
}
