//! Runs SQL statements: in the cluster's database, or on your machine in one in memory.

#[cfg_attr(target_os = "wasi", path = "db/cluster.rs")]
#[cfg_attr(not(target_os = "wasi"), path = "db/memory.rs")]
mod engine;

use anyhow::{Context, Result};
use engine::Sql;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// Runs a statement with an argument for each `?`. The columns of each row fill the fields of a `T`.
pub fn query<T: DeserializeOwned>(statement: &str, args: &[Value]) -> Result<Vec<T>> {
    let args: Vec<Sql> = args.iter().map(to_sql).collect();
    let (columns, rows) = engine::run(statement, &args).with_context(|| statement.to_owned())?;
    let decode = |row: Vec<Sql>| {
        let fields = columns.iter().cloned().zip(row.into_iter().map(from_sql));
        serde_json::from_value(Value::Object(fields.collect()))
    };
    Ok(rows.into_iter().map(decode).collect::<Result<_, _>>()?)
}

fn to_sql(value: &Value) -> Sql {
    match (value, value.as_i64(), value.as_f64()) {
        (_, Some(n), _) => Sql::Integer(n),
        (_, _, Some(n)) => Sql::Real(n),
        (Value::Null, ..) => Sql::Null,
        (Value::Bool(b), ..) => Sql::Integer((*b).into()),
        (Value::String(s), ..) => Sql::Text(s.clone()),
        (json, ..) => Sql::Text(json.to_string()),
    }
}

fn from_sql(value: Sql) -> Value {
    match value {
        Sql::Null => Value::Null,
        Sql::Integer(n) => n.into(),
        Sql::Real(n) => n.into(),
        Sql::Text(s) => s.into(),
        Sql::Blob(bytes) => bytes.into(),
    }
}
