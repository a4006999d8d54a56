//! Drafts a grammar from gRPC services.

use std::path::PathBuf;

use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor, MethodDescriptor, Syntax};

use super::bodies::Operation;
use super::guesses;
use super::shapes::{Field, Keys, LEVELS_MAX, Shape, VALUES_MAX};
use super::text::Draft;
use crate::targets::grpc::messages::Type;
use crate::targets::grpc::schema::Schema;

fn request_of(method: &MethodDescriptor) -> Shape {
    let request = Shapes::default().of(&Type::of_request(method));
    request.unwrap_or(Shape::Object(Vec::new()))
}

/// Why a method starts commented out, whatever its keys are.
fn obstacle(method: &MethodDescriptor, imported: &[&PathBuf]) -> Option<&'static str> {
    let (name, file) = (method.name(), method.parent_file());
    if imported.iter().any(|path| path.as_os_str() == file.name()) {
        Some("these belong to an imported file; list that file too if the server has them")
    } else if guesses::is_dangerous(name)
        || guesses::words(name)
            .iter()
            .any(|word| guesses::is_dangerous(word))
    {
        Some(guesses::IS_DANGEROUS)
    } else {
        let is_endless = method.is_client_streaming() || !guesses::is_read(name);
        (method.is_server_streaming() && is_endless).then_some(guesses::MAY_WAIT)
    }
}

pub fn of_proto(files: &[PathBuf]) -> Result<Draft, String> {
    let (schema, mut draft) = (Schema::read(files)?, Draft::for_probe());
    let given = Vec::from_iter(files.iter().filter_map(|path| path.canonicalize().ok()));
    let imported = Vec::from_iter(schema.files.iter().filter(|path| !given.contains(path)));
    let files = toml::Value::from(Vec::from_iter(
        files.iter().map(|it| it.display().to_string()),
    ));
    draft.client = format!("client.grpc = {{ url = \"http://{{ip}}:{{port}}\", proto = {files} }}");
    let mut keys = Keys::default();
    for method in schema.methods() {
        if guesses::is_read(method.name()) && obstacle(&method, &imported).is_none() {
            keys.add_read(&request_of(&method));
        }
    }
    for method in schema.methods() {
        let (name, own, request) = (
            schema.short_name(&method),
            method.name(),
            request_of(&method),
        );
        // In `CreateBucket` or `Buckets/Create`, a bare `name` is that of a bucket.
        let subjects = Vec::from_iter(
            guesses::words(&name)
                .into_iter()
                .filter(|word| keys.has(word)),
        );
        let names_container = |text: &str| guesses::purpose(text) == guesses::Purpose::Container;
        let texts = request.texts(true);
        let has_only_containers = !texts
            .iter()
            .any(|field| guesses::noun(&field.name) == "key");
        let is_of_container = subjects.iter().any(|word| names_container(word))
            || texts.iter().any(|field| names_container(&field.name));
        let operation = Operation {
            name: name.clone(),
            obstacle: obstacle(&method, &imported).map(str::to_owned),
            keys: if subjects.is_empty() { keys.clone() } else { keys.with_bare_names() },
            is_read: guesses::is_read(own),
            is_first: guesses::has(own, "create") && is_of_container && has_only_containers,
            is_rare: guesses::removes(own),
            response: Shapes::default().of(&Type::of(Kind::Message(method.output()))),
            write: &|writer| {
                let has_value = guesses::stores(own) && !guesses::has(own, "create");
                let body = if has_value {
                    writer.json_with_value(own, &request)
                } else {
                    writer.json(own, &request)
                };
                format!("{name} {body}")
            },
        };
        let (Ok(entry) | Err(entry)) = operation.add_to(&mut draft);
        draft.ops.push(entry);
    }
    match draft.ops.is_empty() {
        true => Err(format!(
            "{files} have no `service`; give the file that has your methods"
        )),
        false => Ok(draft),
    }
}

#[derive(Default)]
struct Shapes {
    enclosing: Vec<MessageDescriptor>,
    values: usize,
}

impl Shapes {
    fn of(&mut self, of: &Type) -> Option<Shape> {
        self.values += 1;
        Some(match of {
            Type::Scalar(Kind::String | Kind::Bytes) => Shape::TEXT,
            Type::Scalar(Kind::Bool) => Shape::Boolean,
            Type::Scalar(Kind::Enum(it)) => {
                Shape::Constants(it.values().map(|it| it.name().into()).collect())
            }
            Type::Scalar(_) => Shape::Integer {
                least: 0,
                most: i32::MAX.into(),
            },
            Type::List(item) => Shape::list(self.of(item)?),
            Type::Map(value) => Shape::map(self.of(value)?),
            Type::Message(it) => self.of_message(it)?,
            Type::Special(_) => return None,
        })
    }

    fn of_message(&mut self, message: &MessageDescriptor) -> Option<Shape> {
        if self.enclosing.contains(message)
            || self.enclosing.len() == LEVELS_MAX
            || self.values > VALUES_MAX
        {
            return None;
        }
        self.enclosing.push(message.clone());
        let alone = message
            .fields()
            .filter(|it| it.containing_oneof().is_none());
        let groups = alone
            .map(|it| vec![it])
            .chain(message.oneofs().map(|it| it.fields().collect()));
        let groups = groups.map(|all| all.iter().filter_map(|it| self.of_field(it)).collect());
        let shape = Shape::Object(groups.collect());
        self.enclosing.pop();
        Some(shape)
    }

    fn of_field(&mut self, field: &FieldDescriptor) -> Option<Field> {
        // In proto2, even the key is usually marked as optional.
        let is_optional = field.parent_file().syntax() == Syntax::Proto3
            && field.field_descriptor_proto().proto3_optional();
        let has_flags_as_keys =
            field.is_map() && field.kind().as_message()?.map_entry_key_field().kind() == Kind::Bool;
        let shape = match Type::of_field(field) {
            Type::Map(value) if has_flags_as_keys => {
                Shape::Object(vec![vec![Field::required("true", self.of(&value)?)]])
            }
            other => self.of(&other)?,
        };
        Some(Field {
            name: field.name().to_owned(),
            shape,
            is_required: field
                .is_required()
                .then_some(true)
                .or(is_optional.then_some(false)),
        })
    }
}
