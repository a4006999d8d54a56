//! A service's volumes, bind mounts, secrets and configs.

use std::path::Path;

use super::fields::{Field, Fields};
use super::keys;
use super::project::Project;

/// Mount options that matter only to Docker Desktop, SELinux or the host's own mounts.
const HARMLESS_MODES: &str =
    "z Z cached delegated consistent shared rshared slave rslave private rprivate";
const ENGINE_SOCKETS: [&str; 3] = ["docker.sock", "podman.sock", "containerd.sock"];

/// In the syntax of target files. Paths of the host are absolute.
#[derive(Debug, Clone, Default)]
pub struct Mounts {
    pub volumes: Vec<String>,
    pub tmpfs: Vec<String>,
}

#[derive(Default)]
struct Mount {
    /// A volume's name or an absolute path. An anonymous volume has none.
    source: Option<String>,
    target: String,
    is_read_only: bool,
}

impl Mounts {
    pub fn read(service: &mut Fields, project: &mut Project) -> Result<Mounts, String> {
        let mut mounts = Mounts::default();
        for item in service.items("volumes") {
            let mount = if item.is_map() {
                mounts.long(&item, project)?
            } else {
                Some(short(&item, project)?)
            };
            mount.map_or(Ok(()), |mount| mounts.add(mount, &item))?;
        }
        for (kind, key, dir) in [
            ("secret", "secrets", "/run/secrets"),
            ("config", "configs", "/"),
        ] {
            for item in service.items(key) {
                mounts.add(secret(kind, dir, &item, project)?, &item)?;
            }
        }
        mounts.tmpfs.extend(service.texts("tmpfs")?);
        let size = service.get("shm_size").map(|it| it.bytes()).transpose()?;
        let mut paths = mounts
            .volumes
            .iter()
            .chain(&mounts.tmpfs)
            .flat_map(|it| it.split(':'));
        if let Some(bytes @ 1..) = size.filter(|_| paths.all(|it| it != "/dev/shm")) {
            mounts.tmpfs.push(format!("/dev/shm:size={bytes}"));
        }
        Ok(mounts)
    }

    fn add(&mut self, mount: Mount, item: &Field) -> Result<(), String> {
        let source = mount.source.as_deref();
        if source.is_some_and(|it| ENGINE_SOCKETS.iter().any(|s| Path::new(it).ends_with(s))) {
            return Err(item.unsupported(
                "a run has no engine whose socket could be mounted; leave the service out \
                 with `compose.without` in a target file",
            ));
        }
        // Docker takes a relative target from the root.
        let target = format!("/{}", mount.target.trim_matches('/'));
        let parts: Vec<&str> = source.into_iter().chain([target.as_str()]).collect();
        if let Some(path) = parts.iter().find(|part| part.contains(':')) {
            return Err(item.unsupported(&format!("the path {path} contains a colon")));
        }
        if mount.is_read_only && source.is_none() {
            return Err(item.unsupported("a read-only volume needs a name"));
        }
        let mode = if mount.is_read_only { ":ro" } else { "" };
        self.volumes.push(parts.join(":") + mode);
        Ok(())
    }

    /// Reads the long syntax. Returns `None` for a tmpfs, which it has added.
    fn long(&mut self, item: &Field, project: &mut Project) -> Result<Option<Mount>, String> {
        let mut fields = item.fields()?;
        let (kind, source) = (fields.required("type")?, fields.text("source")?);
        let target = fields.required("target")?.to_owned();
        let is_read_only = fields.flag("read_only")?.unwrap_or(false);
        let mut may_create = true;
        if let Some(bind) = fields.get("bind") {
            let mut bind = bind.fields()?;
            may_create = bind.flag("create_host_path")?.unwrap_or(true);
            bind.finish(&keys::BIND_OPTIONS, &mut project.notes)?;
        }
        if let Some(options) = fields.get("volume") {
            (options.fields()?).finish(&keys::VOLUME_OPTIONS, &mut project.notes)?;
        }
        let options = fields
            .get("tmpfs")
            .map(|it| memory_options(&it, project))
            .transpose()?;
        fields.finish(&keys::MOUNT, &mut project.notes)?;
        let source = match (kind, source) {
            ("tmpfs", _) => {
                let mode = if is_read_only { "ro" } else { "rw" };
                self.tmpfs
                    .push(format!("{target}:{mode}{}", options.unwrap_or_default()));
                return Ok(None);
            }
            ("volume", name) => name.map(|name| volume(name, item, project)).transpose()?,
            ("bind", Some(path)) if may_create => Some(project.path(path).display().to_string()),
            ("bind", Some(path)) => Some(existing(path, item, project)?),
            ("bind", None) => return Err(item.error("a bind mount needs `source`")),
            _ => return Err(item.unsupported("`type` must be volume, bind or tmpfs")),
        };
        Ok(Some(Mount {
            source,
            target,
            is_read_only,
        }))
    }
}

/// The `tmpfs` table of a mount, as options that each begin with a comma.
fn memory_options(table: &Field, project: &mut Project) -> Result<String, String> {
    let mut fields = table.fields()?;
    let mut options = String::new();
    if let Some(size) = fields.get("size") {
        options += &format!(",size={}", size.bytes()?);
    }
    if let Some(mode) = fields.get("mode") {
        options += &format!(",mode={:o}", mode.number::<u32>()?);
    }
    fields.finish(&keys::NONE, &mut project.notes)?;
    Ok(options)
}

/// Reads `[SOURCE:]TARGET[:MODES]`.
fn short(item: &Field, project: &mut Project) -> Result<Mount, String> {
    let text = item.text()?;
    let parts: Vec<&str> = text.split(':').collect();
    if parts.len() > 3 || parts.contains(&"") {
        return Err(item.error(format_args!(
            "expected [SOURCE:]TARGET[:MODE], not {text:?}"
        )));
    }
    let mut mount = Mount {
        target: parts[usize::from(parts.len() > 1)].to_owned(),
        ..Mount::default()
    };
    if let [source, _, ..] = parts[..] {
        mount.source = Some(if source.starts_with(['.', '/', '~']) {
            project.path(source).display().to_string()
        } else {
            volume(source, item, project)?
        });
    }
    for mode in parts.iter().skip(2).flat_map(|modes| modes.split(',')) {
        match mode {
            "ro" | "rw" => mount.is_read_only = mode == "ro",
            _ if HARMLESS_MODES.split(' ').any(|known| known == mode) => {
                project.notes.ignored.insert(format!("volumes:{mode}"));
            }
            _ => return Err(item.unsupported(&format!("remove the mode `{mode}`"))),
        }
    }
    Ok(mount)
}

/// The name of a volume. Two keys with the same `name` are one volume.
fn volume(key: &str, item: &Field, project: &mut Project) -> Result<String, String> {
    let mut fields = project.definition("volume", key, item)?.fields()?;
    let name = project.short_name(key, fields.text("name")?);
    if let Some(driver) = fields.get("driver")
        && driver.text()? != "local"
    {
        return Err(driver.unsupported("volumes are directories of the run"));
    }
    fields.finish(&keys::VOLUME, &mut project.notes)?;
    Ok(name.to_owned())
}

/// A secret or config is a read-only file, by default in `dir`.
fn secret(kind: &str, dir: &str, item: &Field, project: &mut Project) -> Result<Mount, String> {
    let (name, target) = if item.is_map() {
        let mut fields = item.fields()?;
        let both = (fields.required("source")?, fields.text("target")?);
        fields.finish(&keys::SECRET_USE, &mut project.notes)?;
        both
    } else {
        (item.text()?, None)
    };
    let definition = project.definition(kind, name, item)?;
    let mut fields = definition.fields()?;
    let (file, _label) = (fields.required("file"), fields.get("name"));
    fields.finish(&keys::SECRET, &mut project.notes)?;
    let target = Path::new(dir).join(target.unwrap_or(name));
    Ok(Mount {
        source: Some(existing(file?, &definition, project)?),
        target: target.display().to_string(),
        is_read_only: true,
    })
}

fn existing(path: &str, item: &Field, project: &mut Project) -> Result<String, String> {
    let path = project.path(path);
    let shown = path.display().to_string();
    match path.metadata() {
        Ok(_) => Ok(shown),
        Err(error) => Err(item.error(format_args!("cannot open {shown}: {error}"))),
    }
}
