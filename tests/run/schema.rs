//! A minimal JSON Schema validator that supports only the keywords this project uses.

use serde_json::Value;

/// Fields that the schema need not describe, because they vary by anomaly and fault.
const OPEN_ENDED: [&str; 3] = ["details", "observed", "reason"];

/// Returns the first mismatch with its path. Panics on an unsupported keyword.
pub fn compare(path: &str, document: &Value, schema: &Value, root: &Value) -> Result<(), String> {
    let unless = |kept: bool, rule: &str| {
        if kept { Ok(()) } else { Err(format!("{path}: {document} is not {rule}")) }
    };
    for (keyword, rule) in schema.as_object().unwrap() {
        let each = || rule.as_array().unwrap().iter();
        match keyword.as_str() {
            "$schema" | "$defs" | "title" | "description" | "format" => {}
            "$ref" => {
                let pointer = rule.as_str().unwrap().trim_start_matches('#');
                compare(path, document, root.pointer(pointer).unwrap(), root)?;
            }
            "type" if rule.is_array() => unless(each().any(|one| is_a(document, one)), keyword)?,
            "type" => unless(is_a(document, rule), &rule.to_string())?,
            "const" => unless(document == rule, &rule.to_string())?,
            "enum" => unless(each().any(|one| one == document), &rule.to_string())?,
            "minimum" => unless(document.as_f64() >= rule.as_f64(), &format!("≥ {rule}"))?,
            "oneOf" => {
                let matching = each().filter(|one| compare(path, document, one, root).is_ok());
                unless(matching.count() == 1, "one of the choices")?;
            }
            "items" => {
                for (n, element) in document.as_array().into_iter().flatten().enumerate() {
                    compare(&format!("{path}[{n}]"), element, rule, root)?;
                }
            }
            "required" => {
                for name in each().map(|name| name.as_str().unwrap()) {
                    unless(document.get(name).is_some(), &format!("with {name}"))?;
                }
            }
            "properties" => {
                for (name, field) in document.as_object().into_iter().flatten() {
                    match rule.get(name) {
                        Some(rule) => compare(&format!("{path}.{name}"), field, rule, root)?,
                        None if OPEN_ENDED.contains(&name.as_str()) => {}
                        None => return Err(format!("{path}.{name} is not described")),
                    }
                }
            }
            _ => panic!("{path}: unsupported schema keyword {keyword}"),
        }
    }
    Ok(())
}

fn is_a(document: &Value, name: &Value) -> bool {
    match name.as_str().unwrap() {
        "null" => document.is_null(),
        "boolean" => document.is_boolean(),
        "integer" => document.is_i64() || document.is_u64(),
        "number" => document.is_number(),
        "string" => document.is_string(),
        "array" => document.is_array(),
        "object" => document.is_object(),
        other => panic!("unknown type {other}"),
    }
}
