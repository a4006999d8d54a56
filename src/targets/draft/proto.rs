//! Drafts a grammar from gRPC services.

use std::path::PathBuf;

use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};

use super::bodies::{Field, LEVELS_MAX, Operation, Shape, VALUES_MAX};
use super::guesses;
use super::text::Draft;
use crate::targets::grpc::messages::Type;
use crate::targets::grpc::schema::Schema;

pub fn of_proto(files: &[PathBuf]) -> Result<Draft, String> {
    let (schema, mut draft) = (Schema::read(files)?, Draft::default());
    let files = toml::Value::from(Vec::from_iter(
        files.iter().map(|it| it.display().to_string()),
    ));
    draft.client = format!("client.grpc = {{ url = \"http://{{ip}}:{{port}}\", proto = {files} }}");
    for method in schema.methods() {
        let (name, own) = (schema.short_name(&method), method.name());
        let request = Shapes::default().of(&Type::of_request(&method));
        let request = request.unwrap_or(Shape::Object(Vec::new()));
        // A service such as `ClusterStore` is not about the cluster.
        let service = method.parent_service().name().trim_end_matches("Service");
        let of_service = guesses::danger(service).filter(|_| guesses::words(service).len() == 1);
        let is_endless = method.is_client_streaming() && method.is_server_streaming();
        let operation = Operation {
            name: name.clone(),
            danger: guesses::danger(own)
                .or(of_service)
                .or(is_endless.then_some(guesses::MAY_WAIT)),
            is_read: guesses::is_read(own),
            is_first: guesses::creates_container(own),
            is_rare: guesses::has(own, "delete drop remove clear"),
            response: Shapes::default().of(&Type::of(Kind::Message(method.output()))),
            write: &|writer| format!("{name} {}", writer.json(own, &request)),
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
            Type::List(item) => Shape::List(self.of(item)?.into()),
            Type::Map(value) => Shape::map(self.of(value)?),
            Type::Message(it) => self.of_message(it)?,
            Type::Special => return None,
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
        Some(Field {
            name: field.name().to_owned(),
            shape: self.of(&Type::of_field(field))?,
            is_required: field.is_required().then_some(true),
        })
    }
}
