//! What the services of a compose file share: its directory, variables, networks, volumes and
//! secrets.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read;
use std::path::{Component, Path, PathBuf};

use super::fields::{Field, Notes};
use super::variables::Variables;
use crate::text::names;

/// The size limit for a compose file, `.env` and each `env_file`.
const FILE_BYTES_MAX: u64 = 1 << 20;

pub struct Project<'a> {
    pub name: String,
    pub dir: PathBuf,
    pub variables: Variables,
    /// The top-level `networks`, `volumes`, `secrets` and `configs`.
    pub declared: BTreeMap<&'static str, Vec<(&'a str, Field<'a>)>>,
    pub notes: Notes,
}

impl<'a> Project<'a> {
    /// The top-level definition of the `kind`, such as `volume`, to which `user` refers.
    pub fn definition(&self, kind: &str, name: &str, user: &Field) -> Result<Field<'a>, String> {
        let all = self.declared.get(format!("{kind}s").as_str());
        let all = all.map_or(&[][..], Vec::as_slice);
        let found = all.iter().find(|(known, _)| *known == name);
        let found = found.map(|(_, field)| field.clone().owned_by(kind, name));
        found.ok_or_else(|| {
            let missing = names::missing(kind, name, all.iter().map(|(name, _)| *name));
            user.error(format_args!("{missing} (see the top-level `{kind}s`)"))
        })
    }

    /// The name of a volume or network, without the prefix that Compose puts before its key.
    pub fn short_name<'n>(&self, key: &'n str, name: Option<&'n str>) -> &'n str {
        let short = |name: &'n str| name.strip_prefix(&self.name)?.strip_prefix('_');
        name.and_then(short).or(name).unwrap_or(key)
    }

    /// Makes a path of the host absolute, without following links.
    pub fn path(&mut self, written: &str) -> PathBuf {
        let in_home = Path::new(written).strip_prefix("~").ok();
        let in_home = in_home.and_then(|rest| Some((self.variables.get("HOME")?, rest)));
        let in_home = in_home.map(|(home, rest)| Path::new(&home).join(rest));
        let whole = self.dir.join(in_home.unwrap_or_else(|| written.into()));
        let mut path = PathBuf::new();
        for part in whole.components() {
            match part {
                Component::ParentDir => drop(path.pop()),
                part => path.push(part),
            }
        }
        path
    }
}

/// Reads UTF-8 text, or UTF-16 with a byte order mark, as Windows PowerShell writes it.
pub fn read_text(path: &Path) -> Result<String, String> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|it| it.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    let length = read.map_err(|error| format!("cannot read it: {error}"))?;
    if length as u64 > FILE_BYTES_MAX {
        return Err(format!("the file is longer than {FILE_BYTES_MAX} bytes"));
    }
    let wide = |unit: fn([u8; 2]) -> u16| {
        let (pairs, rest) = bytes.as_chunks();
        let units: Vec<u16> = pairs.iter().copied().map(unit).collect();
        String::from_utf16(&units).ok().filter(|_| rest.is_empty())
    };
    let text = match bytes[..] {
        [0xff, 0xfe, ..] => wide(u16::from_le_bytes),
        [0xfe, 0xff, ..] => wide(u16::from_be_bytes),
        _ => String::from_utf8(bytes).ok(),
    };
    let text = text.ok_or("it is not UTF-8 text; save it in that encoding")?;
    let text = text.trim_start_matches('\u{feff}');
    Ok(text.replace("\r\n", "\n").replace('\r', "\n"))
}
