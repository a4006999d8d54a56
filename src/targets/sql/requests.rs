//! Sends the requests of a grammar, each of which is one statement.

use faultbench_checkers::Value;

use super::Connection;
use super::error::SqlError;

pub async fn ask(
    connection: &mut dyn Connection,
    requests: &[&str],
) -> Result<Vec<Value>, SqlError> {
    let in_doubt = |error: SqlError| SqlError::InDoubt(error.reason().to_owned());
    let mut responses = Vec::new();
    for request in requests {
        match connection.respond(request).await {
            Ok(response) => responses.push(response),
            // Any earlier statement may have committed, also one on the same line.
            Err(error) if !responses.is_empty() || request.contains(';') => {
                return Err(in_doubt(error));
            }
            Err(SqlError::Declined(why)) => return Err(SqlError::Refused(why)),
            Err(error) => return Err(error),
        }
    }
    if requests
        .iter()
        .flat_map(|it| it.split(';'))
        .any(begins_transaction)
    {
        connection.run("ROLLBACK").await.map_err(in_doubt)?;
    }
    Ok(responses)
}

fn begins_transaction(statement: &str) -> bool {
    let first = statement.split_whitespace().next().unwrap_or_default();
    first.eq_ignore_ascii_case("BEGIN") || first.eq_ignore_ascii_case("START")
}

/// A column whose name is taken also gets its position.
#[cfg(feature = "databases")]
pub fn row(columns: impl Iterator<Item = (String, Value)>) -> Value {
    let mut fields: Vec<(Value, Value)> = Vec::new();
    for (mut name, value) in columns {
        if fields.iter().any(|it| it.0.as_name() == Some(&name)) {
            name = format!("{name} {}", fields.len() + 1);
        }
        fields.push((Value::str(&name), value));
    }
    Value::Map(fields)
}

#[cfg(feature = "databases")]
pub fn response(rows: Vec<Value>, affected: u64) -> Value {
    if affected == 0 || !rows.is_empty() {
        return Value::List(rows);
    }
    crate::targets::responses::record([("affected", Value::Int(affected.cast_signed()))])
}
