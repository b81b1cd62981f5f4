//! A database in memory for each thread, so each test has its own.

use std::fs;

use anyhow::Result;
pub use rusqlite::types::Value as Sql;
use rusqlite::{Connection, Row, params_from_iter};

thread_local! {
    static DB: Connection = open().expect("apply the migrations");
}

fn open() -> Result<Connection> {
    let db = Connection::open_in_memory()?;
    let files = fs::read_dir("migrations")?.map(|entry| Ok(entry?.path()));
    let mut files = files.collect::<Result<Vec<_>>>()?;
    files.retain(|file| file.extension() == Some("sql".as_ref()));
    files.sort();
    for file in files {
        db.execute_batch(&fs::read_to_string(file)?)?;
    }
    Ok(db)
}

/// Returns the names of the columns, and the rows.
pub fn run(statement: &str, args: &[Sql]) -> Result<(Vec<String>, Vec<Vec<Sql>>)> {
    DB.with(|db| {
        let mut statement = db.prepare(statement)?;
        let columns = statement.column_names().into_iter();
        let columns: Vec<String> = columns.map(String::from).collect();
        let values = |row: &Row| (0..columns.len()).map(|i| row.get(i)).collect();
        let rows = statement.query_map(params_from_iter(args), values)?;
        let rows = rows.collect::<Result<_, _>>()?;
        Ok((columns, rows))
    })
}
