//! The app's replicated database. `wasmatrix.yaml` grants it, and names its migrations.

use anyhow::Result;
use spin::sqlite::sqlite::Connection;
pub use spin::sqlite::sqlite::Value as Sql;

wit_bindgen::generate!({ generate_all });

/// Returns the names of the columns, and the rows.
pub fn run(statement: &str, args: &[Sql]) -> Result<(Vec<String>, Vec<Vec<Sql>>)> {
    let found = Connection::open("default")?.execute(statement, args)?;
    let rows = found.rows.into_iter().map(|row| row.values);
    Ok((found.columns, rows.collect()))
}
