//! Uses the three databases through Spin's SDK.

use spin_sdk::http::{IntoResponse, Request};
use spin_sdk::{http_service, mysql, pg, sqlite};

#[http_service]
async fn answer(_: Request) -> anyhow::Result<impl IntoResponse> {
    let db = sqlite::Connection::open_default().await?;
    let rows = db.execute("SELECT ? + 1", [sqlite::Value::Integer(1)]).await?.collect().await?;
    let first: Option<i64> = rows[0].get(0);

    let db = pg::Connection::open("sql2").await?;
    let rows = db.query("SELECT $1::int4[] || NULL::int4 AS a", vec![vec![1, 2].into()]).await?.collect().await?;
    let second: Option<Vec<Option<i32>>> = rows[0].get("a");

    let db = mysql::Connection::open("sql22").await?;
    let rows = db.query("SELECT concat(?, 'b') AS s", vec![mysql::ParameterValue::Str("a".into())]).await?.collect().await?;
    let third: Option<String> = rows[0].get("s");
    Ok(format!("{first:?} {second:?} {third:?}"))
}
