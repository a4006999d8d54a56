//! Every legal message can be shown, whatever types its fields have.

use std::sync::LazyLock;

use proptest::prelude::*;
use proptest::test_runner::TestRng;
use prost_reflect::prost::Message;
use prost_reflect::{
    DynamicMessage, FieldDescriptor, Kind, MessageDescriptor, MethodDescriptor, Value,
};
use serde_json::{Value as Json, json};

use super::super::schema::{Schema, parse};
use super::super::{messages, shown};
use crate::targets::responses::NoResponse;

const KEYS: &str =
    "int32 int64 uint32 uint64 sint32 sint64 fixed32 fixed64 sfixed32 sfixed64 bool string";
const OTHERS: &str = "float double bytes Color Row";
const WELL_KNOWN: &str = "Any Timestamp Duration FieldMask Struct Value ListValue NullValue Empty \
    Option DoubleValue FloatValue Int64Value UInt64Value Int32Value UInt32Value BoolValue \
    StringValue BytesValue";
const IMPORTS: &str = "any timestamp duration field_mask struct empty type wrappers";

/// For proto2 and proto3, a method whose `Row` has each type alone, in a list and in a map.
static METHODS: LazyLock<[MethodDescriptor; 2]> = LazyLock::new(|| {
    let group = "repeated group Part = 1 { required Row row = 1; }";
    [("proto2", "optional", group), ("proto3", "", "")].map(|(syntax, label, more)| {
        let mut lines = vec![format!("syntax = '{syntax}';")];
        let import = |name| format!("import 'google/protobuf/{name}.proto';");
        lines.extend(IMPORTS.split(' ').map(import));
        lines.push("service S { rpc Get(Row) returns (Row); }".to_owned());
        lines.push(format!("enum Color {{ RED = 0; }} message Row {{ {more}"));
        let plain = [KEYS, OTHERS].map(|names| (names, ""));
        let types = plain.into_iter().chain([(WELL_KNOWN, "google.protobuf.")]);
        let types =
            types.flat_map(|(names, start)| names.split(' ').map(move |name| (start, name)));
        for (n, ((start, name), key)) in (1..).zip(types.zip(KEYS.split(' ').cycle())) {
            lines.push(format!("{label} {start}{name} one_{name} = {n}0;"));
            lines.push(format!("repeated {start}{name} list_{name} = {n}1;"));
            lines.push(format!("map<{key}, {start}{name}> map_{name} = {n}2;"));
        }
        let file = parse("a.proto", &(lines.join("\n") + "}")).unwrap();
        Schema::link(vec![file]).unwrap().method("Get").unwrap()
    })
});

fn pick<T: Clone>(rng: &mut TestRng, all: &[T]) -> T {
    all[rng.next_u32() as usize % all.len()].clone()
}

fn value(rng: &mut TestRng, kind: &Kind, levels: u32) -> Value {
    let any = rng.next_u64() as i64;
    let limits = [i64::MIN, i64::MAX, i32::MIN.into(), i32::MAX.into()];
    let limit = pick(rng, &limits);
    let integer = pick(rng, &[0, 1, -1, 253_402_300_799, limit, any]);
    let reals = [f64::NAN, f64::NEG_INFINITY, -0.0, 0.5, integer as f64];
    let texts = ["", "7", "a_b", "aB", "é\\x", "@type"];
    match (Value::default_value(kind), kind) {
        (_, Kind::Message(descriptor)) => Value::Message(message(rng, descriptor, levels)),
        (Value::Bool(_), _) => Value::Bool(any > 0),
        (Value::I32(_), _) => Value::I32(integer as i32),
        (Value::I64(_), _) => Value::I64(integer),
        (Value::U32(_), _) => Value::U32(integer as u32),
        (Value::U64(_), _) => Value::U64(integer as u64),
        (Value::F32(_), _) => Value::F32(pick(rng, &reals) as f32),
        (Value::F64(_), _) => Value::F64(pick(rng, &reals)),
        (Value::String(_), _) => Value::String(pick(rng, &texts).to_owned()),
        (Value::Bytes(_), _) => Value::Bytes(integer.to_le_bytes().to_vec().into()),
        _ => Value::EnumNumber(integer as i32),
    }
}

fn of_field(rng: &mut TestRng, field: &FieldDescriptor, levels: u32) -> Value {
    match field.kind() {
        Kind::Message(entry) if field.is_map() => {
            let [key, item] = [entry.map_entry_key_field(), entry.map_entry_value_field()]
                .map(|part| value(rng, &part.kind(), levels));
            Value::Map([(key.into_map_key().unwrap(), item)].into())
        }
        kind if field.is_list() => Value::List([(); 2].map(|()| value(rng, &kind, levels)).into()),
        kind => value(rng, &kind, levels),
    }
}

fn message(rng: &mut TestRng, descriptor: &MessageDescriptor, levels: u32) -> DynamicMessage {
    let mut made = DynamicMessage::new(descriptor.clone());
    let Some(levels) = levels.checked_sub(1) else {
        return made;
    };
    if descriptor.name() == "Any" && pick(rng, &[true, false]) {
        let names = Vec::from_iter(WELL_KNOWN.split(' '));
        let name = format!("google.protobuf.{}", pick(rng, &names));
        let known = descriptor.parent_pool().get_message_by_name(&name);
        let packed = known.unwrap_or_else(|| descriptor.clone());
        let bytes = message(rng, &packed, levels).encode_to_vec();
        made.set_field_by_number(1, Value::String(format!("x/{}", packed.full_name())));
        made.set_field_by_number(2, Value::Bytes(bytes.into()));
        return made;
    }
    let fields = Vec::from_iter(descriptor.fields());
    for _ in 0..fields.len().min(6) {
        let field = pick(rng, &fields);
        made.set_field(&field, of_field(rng, &field, levels));
    }
    made
}

fn decoded(method: &MethodDescriptor, bytes: Vec<u8>) -> Result<Json, NoResponse> {
    shown::decode(method, vec![bytes.into()])
}

proptest! {
    #[test]
    fn any_message_is_shown_and_a_changed_one_differs(
        method in prop::sample::select(&[0, 1][..]),
        mut rng in Just(()).prop_perturb(|(), rng| rng),
    ) {
        let method: &MethodDescriptor = &METHODS[method];
        let mut row = message(&mut rng, &method.output(), 5);
        let json = decoded(method, row.encode_to_vec()).unwrap();
        // As a request, it is sent or refused, but it causes no panic.
        match messages::encode(method, &json.to_string(), &[]) {
            Ok(mut sent) => prop_assert!(decoded(method, sent.remove(0)).is_ok()),
            Err(problem) => prop_assert!(problem.starts_with("in "), "{}", problem),
        }
        let field = pick(&mut rng, &Vec::from_iter(row.fields().map(|(field, _)| field)));
        row.clear_field(&field);
        prop_assert_ne!(decoded(method, row.encode_to_vec()).unwrap(), json, "{}", field.name());
    }
}

/// A field with these bytes as a `Row` has it on the wire.
fn on_wire(method: &MethodDescriptor, field: &str, bytes: &[u8]) -> Vec<u8> {
    let number = method.output().get_field_by_name(field).unwrap().number();
    let mut wire = Vec::new();
    prost_reflect::prost::encoding::bytes::encode(number, &bytes.to_vec(), &mut wire);
    wire
}

#[test]
fn what_the_json_of_protobuf_lacks_has_a_form() {
    let method = &METHODS[0];
    let infinity = [&[0x11][..], &f64::INFINITY.to_le_bytes()].concat();
    let unknown = json!({"@type": "x/Note", "@bytes": "hi"});
    for (field, bytes, expected) in [
        ("one_Any", &b""[..], json!({})),
        ("one_Any", b"\n\x06x/Note\x12\x02hi", unknown.clone()),
        ("list_Any", b"\n\x06x/Note\x12\x02hi", json!([unknown])),
        ("one_Value", b"", Json::Null),
        ("one_Value", &infinity, json!("Infinity")),
        ("one_Value", b"\x08\x00", Json::Null),
        ("one_Timestamp", b"\x08\x01", json!("1970-01-01T00:00:01Z")),
        (
            "one_Timestamp",
            b"\x08\x80\x80\x80\x80\x80\x20",
            json!({"seconds": 1_i64 << 40, "nanos": 0}),
        ),
        ("one_FieldMask", b"\n\x02aB", json!({"paths": ["aB"]})),
        ("list_Color", b"\x00\x07", json!(["RED", 7])),
        ("one_string", b"\xff", json!("\\xff")),
    ] {
        let row = decoded(method, on_wire(method, field, bytes)).unwrap();
        assert_eq!(row.get(field), Some(&expected), "{field}");
    }
}

#[test]
fn a_pointer_into_an_unknown_any_is_no_missing_key() {
    let method = &METHODS[1];
    let row = decoded(method, on_wire(method, "one_Any", b"\n\x06x/Note")).unwrap();
    assert_eq!(shown::check_reach(&row, "/one_Any/@type"), Ok(()));
    assert_eq!(shown::check_reach(&row, "/one_Row/one_Any/text"), Ok(()));
    let error = shown::check_reach(&row, "/one_Any/text").unwrap_err();
    assert!(error.contains("x/Note"), "{error}");
}

#[test]
fn a_message_that_is_too_deep_is_not_held_against_the_store() {
    let method = &METHODS[1];
    let in_row = |inner: Vec<u8>| on_wire(method, "one_Row", &inner);
    let in_any = |value: Vec<u8>| {
        let type_url = "x/Row".to_owned();
        let any = prost_reflect::prost_types::Any { type_url, value };
        on_wire(method, "one_Any", &any.encode_to_vec())
    };
    for wrap in [&in_row as &dyn Fn(Vec<u8>) -> Vec<u8>, &in_any] {
        let nested = |levels| decoded(method, (0..levels).fold(Vec::new(), |inner, _| wrap(inner)));
        assert!(nested(40).is_ok());
        assert!(matches!(nested(500), Err(NoResponse::InDoubt(why)) if why.contains("100 levels")));
    }
}
