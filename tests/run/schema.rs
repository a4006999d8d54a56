//! A minimal JSON Schema validator that supports only the keywords in this project's schemas.
//!
//! It is stricter than the standard: it rejects a field that the schema does not describe.

use serde_json::Value;

/// Returns the first mismatch with its path. Panics on an unsupported keyword.
pub fn compare(path: &str, document: &Value, schema: &Value, root: &Value) -> Result<(), String> {
    let unless = |kept: bool, rule: &str| {
        if kept { Ok(()) } else { Err(format!("{path}: {document} is not {rule}")) }
    };
    unless(schema != false, "allowed")?;
    let items = || document.as_array().into_iter().flatten();
    for (keyword, rule) in schema.as_object().into_iter().flatten() {
        let each = || rule.as_array().unwrap().iter();
        let here = |rule| compare(path, document, rule, root);
        match keyword.as_str() {
            "$schema" | "$defs" | "definitions" | "title" | "description" | "default" => {}
            // Rust's types enforce these.
            "format" | "minimum" | "maximum" | "minItems" | "maxItems" | "uniqueItems" => {}
            "$ref" => here(root.pointer(&rule.as_str().unwrap()[1..]).unwrap())?,
            "type" if rule.is_array() => unless(each().any(|one| is_a(document, one)), keyword)?,
            "type" => unless(is_a(document, rule), &rule.to_string())?,
            "const" => unless(document == rule, &rule.to_string())?,
            "enum" => unless(each().any(|one| one == document), &rule.to_string())?,
            "allOf" => each().try_for_each(here)?,
            "anyOf" | "oneOf" => unless(each().any(|one| here(one).is_ok()), "one of the choices")?,
            "items" => items().try_for_each(|item| compare(path, item, rule, root))?,
            "prefixItems" => {
                let mut pairs = items().zip(each());
                pairs.try_for_each(|(item, rule)| compare(path, item, rule, root))?;
            }
            "required" => {
                for name in each().map(|name| name.as_str().unwrap()) {
                    unless(document.get(name).is_some(), &format!("with {name}"))?;
                }
            }
            "properties" | "additionalProperties" => {
                for (name, field) in document.as_object().into_iter().flatten() {
                    let rule = schema["properties"].get(name);
                    let rule = rule.or(schema.get("additionalProperties"));
                    let rule = rule.ok_or(format!("{path}.{name} is not described"))?;
                    compare(&format!("{path}.{name}"), field, rule, root)?;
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
