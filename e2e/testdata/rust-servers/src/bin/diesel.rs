//! Counts requests in SQLite, with a connection for each and all defaults.

use axum::Router;
use axum::routing::post;
use diesel::prelude::*;

diesel::table! {
    visits (id) {
        id -> Integer,
    }
}

fn connect() -> SqliteConnection {
    SqliteConnection::establish("/data/visits.db").expect("the database")
}

async fn visit() -> String {
    let db = &mut connect();
    let insert = diesel::insert_into(visits::table).default_values();
    insert.execute(db).expect("a row");
    let count: i64 = visits::table.count().get_result(db).expect("the count");
    count.to_string()
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> std::io::Result<()> {
    let schema = diesel::sql_query("CREATE TABLE IF NOT EXISTS visits (id INTEGER PRIMARY KEY)");
    schema.execute(&mut connect()).expect("the table");
    let listener = tokio::net::TcpListener::bind(servers::address()).await?;
    axum::serve(listener, Router::new().route("/visits", post(visit))).await
}
