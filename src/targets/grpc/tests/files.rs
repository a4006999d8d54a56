//! A legal `.proto` file or descriptor is read, or gets an error that names it.

use prost_reflect::prost_types::FileDescriptorProto;

use super::super::schema::{Schema, parse};

const SERVICE: &str = "service S { rpc Get(Row) returns (Row); }";

#[test]
fn imports_are_found_above_a_file_and_a_descriptor_set_gives_the_same() {
    let dir = tempfile::tempdir().unwrap();
    let write = |name: &str, bytes: &[u8]| {
        let path = dir.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(&path, bytes).map(|()| path).unwrap()
    };
    let source = b"import 'module/rows/row.proto';\nservice S { rpc Get(Row) returns (Row); }";
    let service = [write("api/service.proto", source)];
    let error = Schema::read(&service).unwrap_err();
    assert!(
        error.contains("'Row'") && error.contains("rows/row.proto"),
        "{error}"
    );
    write("rows/row.proto", b"\nmessage {}");
    assert!(Schema::read(&service).unwrap_err().contains("row.proto:2:"));
    write(
        "rows/row.proto",
        b"import 'api/service.proto'; message Row {}",
    );
    let read = Schema::read(&service).unwrap();
    assert_eq!(read.files.len(), 2);
    let set = read.method("Get").unwrap().parent_pool().encode_to_vec();
    assert!(
        Schema::read(&[write("all.pb", &set)])
            .unwrap()
            .method("Get")
            .is_ok()
    );
}

/// Reads `0.proto`, which may import `1.proto` and so on.
fn read(sources: &[&str]) -> Result<Schema, String> {
    let dir = tempfile::tempdir().unwrap();
    for (number, source) in sources.iter().enumerate() {
        std::fs::write(dir.path().join(format!("{number}.proto")), source).unwrap();
    }
    Schema::read(&[dir.path().join("0.proto")])
}

#[test]
fn what_protoc_reads_is_read() {
    let importer = format!("import '1.proto'; {SERVICE}");
    for others in [
        &["\u{feff}syntax = 'proto3'; message Row {}"][..],
        &[
            "import public '2.proto';",
            "import public '3.proto';",
            "message Row {}",
        ],
        &["message Row {
            option deprecated_legacy_json_field_conflicts = true;
            optional string name = 1 [debug_redact = true, default = 'a\\\\b'];
            extensions 5 to 9 [verification = UNVERIFIED, (absent.option) = 1];
        }
        extend Row { optional int32 more = 5; }"],
    ] {
        let schema = read(&[&[&*importer], others].concat()).unwrap();
        assert_eq!(schema.method("Get").unwrap().output().name(), "Row");
    }
}

#[test]
fn an_edition_is_refused_by_name_unless_nothing_needs_its_file() {
    const EDITION: &str = "// Rows.\nedition = \"2023\";\nmessage Row {}";
    let needs = format!("import '1.proto'; {SERVICE}");
    let own = format!("{needs} message Row {{}}");
    let with_syntax = |name: &str, source: &str, syntax: &str| FileDescriptorProto {
        syntax: Some(syntax.to_owned()),
        ..parse(name, source).unwrap()
    };
    let linked = |source: &str, syntax| {
        let imported = with_syntax("1.proto", "message Row {}", "editions");
        Schema::link(vec![with_syntax("0.proto", source, syntax), imported])
    };
    for (schema, name) in [
        (read(&[EDITION]), "0.proto"),
        (read(&[&needs, EDITION]), "1.proto"),
        (linked(&own, "editions"), "0.proto"),
        (linked(&needs, "proto3"), "1.proto"),
    ] {
        let error = schema.unwrap_err();
        let expected = format!("{name} uses Protobuf editions");
        assert!(error.contains(&expected), "{error}");
    }
    for schema in [read(&[&own, EDITION]), linked(&own, "")] {
        assert!(schema.unwrap().method("Get").is_ok());
    }
}

#[test]
fn a_map_entry_without_a_value_is_refused() {
    let mut file = parse("a.proto", "message Row { map<int32, Row> rows = 1; }").unwrap();
    file.message_type[0].nested_type[0].field.pop();
    let error = Schema::link(vec![file]).unwrap_err();
    assert!(error.contains("Row.RowsEntry in a.proto"), "{error}");
}
