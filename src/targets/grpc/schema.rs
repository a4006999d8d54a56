//! The services of a gRPC server, from `.proto` files or descriptors.
//!
//! Few options change the wire format. The others are dropped, so that users need not collect the
//! files that define them.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use prost_reflect::prost::Message;
use prost_reflect::prost_types::field_descriptor_proto::Type;
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FileDescriptorProto, FileDescriptorSet,
    UninterpretedOption,
};
use prost_reflect::{DescriptorPool, Kind, MessageDescriptor, MethodDescriptor};

use crate::text::names;

const FILE_BYTES_MAX: u64 = 64 << 20;
/// Many services return this message, and few keep a copy of its file.
const STATUS_FILE: &str = "google/rpc/status.proto";
const STATUS: &str = r#"syntax = "proto3"; package google.rpc; import "google/protobuf/any.proto";
message Status { int32 code = 1; string message = 2; repeated google.protobuf.Any details = 3; }"#;

#[derive(Debug, Clone)]
pub struct Schema {
    pool: DescriptorPool,
    /// The files that it was read from, including imports.
    pub files: Vec<PathBuf>,
}

/// `package.Service/Method`.
pub fn full_name(method: &MethodDescriptor) -> String {
    format!("{}/{}", method.parent_service().full_name(), method.name())
}

/// Whether this is a file of the well-known types.
pub fn is_built_in(import: &str) -> bool {
    DescriptorPool::global().get_file_by_name(import).is_some()
}

impl Schema {
    /// A file whose name does not end in `.proto` is a descriptor set.
    pub fn read(given: &[PathBuf]) -> Result<Schema, String> {
        let mut files = Vec::new();
        let add = |files: &mut Vec<PathBuf>, path| {
            files.extend(Some(path).filter(|it| !files.contains(it)));
        };
        for path in given {
            add(
                &mut files,
                path.canonicalize().map_err(|it| unreadable(path, it))?,
            );
        }
        let (listed, mut parsed, mut next) = (files.clone(), Vec::new(), 0);
        while let Some(path) = files.get(next).cloned() {
            next += 1;
            let bytes = contents(&path)?;
            if path
                .extension()
                .is_none_or(|it| !it.eq_ignore_ascii_case("proto"))
            {
                let expected = "expected a name that ends in .proto, or a descriptor set";
                let set = FileDescriptorSet::decode(&*bytes);
                parsed.extend(set.map_err(|_| unreadable(&path, expected))?.file);
                continue;
            }
            let mut file = parse(&path.to_string_lossy(), &text_of(&bytes))?;
            if has_edition(&file) && listed.contains(&path) {
                return Err(refused_edition(&file));
            }
            for import in file.dependency.iter_mut().filter(|it| !is_built_in(it)) {
                if let Some(found) = find(Path::new(import), &path, &listed) {
                    *import = found.to_string_lossy().into_owned();
                    add(&mut files, found);
                }
            }
            parsed.push(file);
        }
        Schema::link(parsed).map(|it| Schema { files, ..it })
    }

    /// An import that is missing, or has an edition, is an error only if one of its types is used.
    pub fn link(mut files: Vec<FileDescriptorProto>) -> Result<Schema, String> {
        let mut known = BTreeSet::new();
        files.retain(|it| !is_built_in(it.name()) && known.insert(it.name().to_owned()));
        let mut hints = Vec::new();
        for file in files.iter_mut().filter(|file| has_edition(file)) {
            if !file.service.is_empty() {
                return Err(refused_edition(file));
            }
            hints.push(refused_edition(file));
            *file = empty(file.name());
        }
        files.iter_mut().for_each(simplify);
        add_public_imports(&mut files);
        let needs_status = files
            .iter()
            .any(|file| file.dependency.iter().any(|name| name == STATUS_FILE));
        let has_status = |file: &FileDescriptorProto| {
            file.package() == "google.rpc"
                && file
                    .message_type
                    .iter()
                    .any(|message| message.name() == "Status")
        };
        if needs_status && !files.iter().any(has_status) && known.insert(STATUS_FILE.to_owned()) {
            files.push(parse(STATUS_FILE, STATUS)?);
        }
        let imports = files.iter().flat_map(|it| it.dependency.clone());
        let absent =
            Vec::from_iter(imports.filter(|it| !is_built_in(it) && known.insert(it.clone())));
        files.extend(absent.iter().map(|name| empty(name)));
        if !absent.is_empty() {
            let absent = absent.join(", ");
            hints.push(format!(
                "list its file too. These imports were not found: {absent}"
            ));
        }
        let mut pool = DescriptorPool::global();
        pool.add_file_descriptor_protos(files)
            .map_err(|error| [vec![format!("{error:?}")], hints].concat().join("; "))?;
        if let Some(entry) = pool.all_messages().find(is_broken_map_entry) {
            let (name, file) = (entry.full_name(), entry.parent_file());
            return Err(format!(
                "{name} in {} is no entry of a map; remove its option `map_entry`",
                file.name()
            ));
        }
        let files = Vec::new();
        Ok(Schema { pool, files })
    }

    pub fn methods(&self) -> impl Iterator<Item = MethodDescriptor> {
        self.pool
            .services()
            .flat_map(|it| Vec::from_iter(it.methods()))
    }

    /// The package and the service may be left out if only one method fits.
    pub fn method(&self, name: &str) -> Result<MethodDescriptor, String> {
        let dotted = name.trim_start_matches('/').replace('/', ".");
        if let Some(exact) = self.methods().find(|it| it.full_name() == dotted) {
            return Ok(exact);
        }
        let end = format!(".{dotted}");
        match &Vec::from_iter(self.methods().filter(|it| it.full_name().ends_with(&end)))[..] {
            [only] => Ok(only.clone()),
            [] => {
                let known = Vec::from_iter(self.methods().map(|it| self.short_name(&it)));
                Err(names::missing(
                    "method",
                    name,
                    known.iter().map(String::as_str),
                ))
            }
            several => Err(format!(
                "{name:?} fits several methods; choose from {}",
                Vec::from_iter(several.iter().map(full_name)).join(", ")
            )),
        }
    }

    /// `Service/Method`, with the package only if another one has such a service.
    pub fn short_name(&self, method: &MethodDescriptor) -> String {
        let service = method.parent_service().name();
        match self
            .pool
            .services()
            .filter(|it| it.name() == service)
            .count()
        {
            1 => format!("{service}/{}", method.name()),
            _ => full_name(method),
        }
    }
}

fn unreadable(path: &Path, problem: impl std::fmt::Display) -> String {
    format!("cannot read {}: {problem}", path.display())
}

/// Reads a file that describes an API.
pub fn contents(path: &Path) -> Result<Vec<u8>, String> {
    if path
        .metadata()
        .is_ok_and(|it| !it.is_file() || it.len() > FILE_BYTES_MAX)
    {
        return Err(unreadable(
            path,
            format!("expected a file of at most {FILE_BYTES_MAX} bytes"),
        ));
    }
    fs::read(path).map_err(|it| unreadable(path, it))
}

/// The text of such a file, without a byte order mark.
pub fn text_of(bytes: &[u8]) -> String {
    let wide = |rest: &[u8], unit: fn([u8; 2]) -> u16| {
        String::from_utf16_lossy(&Vec::from_iter(
            rest.as_chunks().0.iter().copied().map(unit),
        ))
    };
    match bytes {
        [0xff, 0xfe, rest @ ..] => wide(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => wide(rest, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => String::from_utf8_lossy(rest).into_owned(),
    }
}

/// Of a file with an edition, only its name is read.
pub fn parse(name: &str, source: &str) -> Result<FileDescriptorProto, String> {
    let is_edition = |line: &str| {
        let rest = line.trim_start().strip_prefix("edition");
        rest.is_some_and(|rest| rest.trim_start().starts_with('='))
    };
    match protox::file::File::from_source(name, source) {
        Ok(file) => Ok(file.file_descriptor_proto().clone()),
        Err(_) if source.lines().any(is_edition) => Ok(FileDescriptorProto {
            syntax: Some("editions".to_owned()),
            ..empty(name)
        }),
        // Only the debug form of the error has its line.
        Err(error) => Err(format!("{error:?}")),
    }
}

fn empty(name: &str) -> FileDescriptorProto {
    FileDescriptorProto {
        name: Some(name.to_owned()),
        ..FileDescriptorProto::default()
    }
}

/// prost-reflect panics at such a file.
fn has_edition(file: &FileDescriptorProto) -> bool {
    !["", "proto2", "proto3"].contains(&file.syntax())
}

fn refused_edition(file: &FileDescriptorProto) -> String {
    format!(
        "{} uses Protobuf editions, which faultbench cannot read; give it a copy in proto2 or proto3",
        file.name()
    )
}

fn is_broken_map_entry(message: &MessageDescriptor) -> bool {
    let single = |number| message.get_field(number).filter(|field| !field.is_list());
    let [key, value] = [1, 2].map(single);
    let is_key = |kind| {
        use Kind::{Bytes, Double, Enum, Float, Message};
        !matches!(kind, Bytes | Double | Float | Enum(_) | Message(_))
    };
    message.is_map_entry() && !(key.is_some_and(|key| is_key(key.kind())) && value.is_some())
}

/// Lets each file import what its imports pass on. prost-reflect follows only one `import public`.
fn add_public_imports(files: &mut [FileDescriptorProto]) {
    let mut passed_on = BTreeMap::new();
    for file in &mut *files {
        let positions = std::mem::take(&mut file.public_dependency).into_iter();
        let names = positions.filter_map(|at| file.dependency.get(at as usize).cloned());
        passed_on.insert(file.name().to_owned(), Vec::from_iter(names));
    }
    for imports in files.iter_mut().map(|file| &mut file.dependency) {
        let mut next = 0;
        while let Some(import) = imports.get(next) {
            next += 1;
            for name in passed_on.get(import).into_iter().flatten() {
                if !imports.contains(name) {
                    imports.push(name.clone());
                }
            }
        }
    }
}

/// Looks among the listed files, and from each directory above the importing file. Then it tries
/// again without the import's first directories, which are often the name of a Go module.
fn find(import: &Path, importer: &Path, listed: &[PathBuf]) -> Option<PathBuf> {
    let mut ends = (0..import.iter().count()).map(|n| PathBuf::from_iter(import.iter().skip(n)));
    ends.find_map(|end| {
        let near = importer
            .ancestors()
            .filter_map(|it| it.join(&end).canonicalize().ok());
        let listed = listed.iter().filter(|it| it.ends_with(&end)).cloned();
        near.chain(listed).find(|it| it != importer)
    })
}

/// Drops extensions, and the options that do not matter to a client. A `string` of proto2 may hold
/// any bytes, so it becomes `bytes`, which JSON also has as text.
fn simplify(file: &mut FileDescriptorProto) {
    fn retain(options: &mut Vec<UninterpretedOption>, name: &str) {
        options.retain(|option| {
            matches!(&option.name[..], [only] if !only.is_extension && only.name_part == name)
        });
    }
    fn of_enum(members: &mut EnumDescriptorProto) {
        if let Some(options) = &mut members.options {
            retain(&mut options.uninterpreted_option, "allow_alias");
        }
        members.value.iter_mut().for_each(|it| it.options = None);
    }
    fn of_message(message: &mut DescriptorProto, is_proto2: bool) {
        message.options.take_if(|options| !options.map_entry());
        let is_map_entry = message.options.is_some();
        for field in &mut message.field {
            if let Some(options) = &mut field.options {
                retain(&mut options.uninterpreted_option, "packed");
            }
            let is_key = is_map_entry && field.number() == 1;
            if is_proto2 && field.r#type() == Type::String && !is_key {
                field.set_type(Type::Bytes);
                field.default_value = None;
            }
        }
        message.extension.clear();
        message.extension_range.clear();
        message
            .oneof_decl
            .iter_mut()
            .for_each(|it| it.options = None);
        message.enum_type.iter_mut().for_each(of_enum);
        for nested in &mut message.nested_type {
            of_message(nested, is_proto2);
        }
    }
    file.syntax.take_if(|syntax| syntax.is_empty());
    let is_proto2 = file.syntax() != "proto3";
    file.options = None;
    file.extension.clear();
    file.enum_type.iter_mut().for_each(of_enum);
    for message in &mut file.message_type {
        of_message(message, is_proto2);
    }
    for service in &mut file.service {
        service.options = None;
        service.method.iter_mut().for_each(|it| it.options = None);
    }
}
