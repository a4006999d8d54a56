//! What clients store is one value, whatever its members are called and however reads wrap it.

use faultbench_checkers::check::report::Validity;
use serde_json::{Value, json};

use super::answered_errors::verdict_as_advised;
use super::voids::forms;
use super::{calls, expect};

#[test]
fn neither_the_form_of_a_value_nor_its_wrapper_decides_the_verdict() {
    let values: [fn(u8) -> Value; 4] = [
        |number| json!(format!("v{number}")),
        |number| json!({ "name": "ann", "age": number }),
        |number| json!({ "status": "failed", "error": "none", "id": number }),
        |number| json!(json!({ "age": number }).to_string()),
    ];
    let wrappers: [fn(Value) -> Value; 3] = [
        |value| value,
        |value| json!({ "value": value }),
        |value| json!({ "found": true, "value": value }),
    ];
    let fields = ["value.value", "value.1.value"];
    let truths = fields.map(|field| ["value", "result"].map(|role| format!("{role}={field}")));
    for (value, wrapper) in values
        .iter()
        .flat_map(|value| wrappers.map(|wrapper| (value, wrapper)))
    {
        for answer in [Value::Null, json!({ "ok": true })] {
            for (read, right) in [(2, Validity::Valid), (1, Validity::Invalid)] {
                let put = |number| ("put", value(number), answer.clone());
                let get = ("get", Value::Null, wrapper(value(read)));
                for text in forms(&[put(1), put(2), get]) {
                    let verdict = verdict_as_advised(&text, "order=time", truths.as_flattened());
                    assert_eq!(verdict, Ok(right), "{text}");
                }
            }
        }
    }
}

#[test]
fn a_read_may_stand_before_the_write_of_its_document() {
    let history = r#"
        {"client":1,"op":"get","result":{"status":"failed"},"start":2,"end":3}
        {"client":0,"op":"put","value":{"status":"failed"},"result":{"ok":true},"start":1,"end":4}
    "#;
    expect(&[], history, 0, "valid");
}

#[test]
fn a_wrapper_may_share_a_member_with_its_document() {
    let history = calls(&[
        r#""op":"get","result":{"value":null}"#,
        r#""op":"put","value":{"id":1,"value":5}"#,
        r#""op":"get","result":{"value":{"id":1,"value":5}}"#,
    ]);
    expect(&[], &history, 0, "valid");
}

#[test]
fn a_map_may_take_a_document_apart() {
    let history = calls(&[
        r#""op":"put","value":{"name":"ann","age":3}"#,
        r#""op":"get","result":{"name":"ann","age":4}"#,
    ]);
    expect(&[], &history, 1, "VIOLATION");
    let map = "value=value.name,result=result.name,ignore=value.age,ignore=result.age";
    expect(&["--map", map], &history, 0, "valid");
}

#[test]
fn a_table_has_a_document_in_one_form() {
    let history = r#"client,op,key,value,output,start,end
0,put,x,"{""n"": 1}",,1,4
1,get,x,,"{""value"": ""{\""n\"": 1}""}",5,9
"#;
    expect(&[], history, 0, "valid");
}
