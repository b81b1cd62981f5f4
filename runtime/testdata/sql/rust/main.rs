//! Uses SQL and prints the results. The programs in the other languages print the same.

use std::time::Duration;
use wasmatrix::sql::{open, Value};
use wasmatrix::Status;

fn main() -> wasmatrix::Result<()> {
    let db = open("sql")?;
    db.run("CREATE TABLE t (id INTEGER PRIMARY KEY, r REAL, s TEXT, b BLOB, n)", &[])?;
    let args = [(-5_000_000_000i64).into(), 1.5.into(), "größe".into(), vec![0, 1, 255].into(), None::<i64>.into()];
    let insert = "INSERT INTO t VALUES (?, ?, ?, ?, ?)";
    let done = db.run(insert, &args)?;
    println!("inserted {} {}", done.changes, done.last_insert_id);

    db.run("BEGIN", &[])?;
    let e = db.run(insert, &args).unwrap_err();
    println!("rejected {} {} {}", e.status() == Status::InvalidRequest, e.code(), db.in_transaction());
    assert_eq!(db.run("DELETE FROM t", &[])?.changes, 1);
    drop(db);

    let mut db = open("sql")?;
    let found = db.run_named("SELECT * FROM t UNION ALL SELECT :a, 0.25, '', x'', :b", &[("b", 3.into()), ("a", 2.into())])?;
    println!("columns {}", found.columns.iter().map(|c| c.name.as_str()).collect::<Vec<_>>().join(" "));
    for row in found.rows {
        let shown = row.iter().map(|value| match value {
            Value::Integer(n) => n.to_string(),
            Value::Real(f) => f.to_string(),
            Value::Text(s) => format!("'{s}'"),
            Value::Blob(b) => format!("{}B", b.len()),
            other => format!("{other:?}").to_lowercase(),
        });
        println!("row {}", shown.collect::<Vec<_>>().join(" "));
    }

    db.set_timeout(Some(Duration::from_millis(1)));
    let e = db.run("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n", &[]).unwrap_err();
    println!("endless {}", e.status() == Status::Timeout);
    println!("denied {}", open("sql/other").unwrap_err());
    Ok(())
}
