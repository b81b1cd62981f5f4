//! The database, which is a plain file of SQLite.

use std::fs;
use std::path::Path;

use anyhow::Context;
use rusqlite::Connection;

/// Opens the database, and applies the migrations that it lacks.
pub fn open(file: &Path) -> anyhow::Result<Connection> {
    let mut db = Connection::open(file)?;
    // WASI has no shared memory, so a write-ahead log needs the only connection.
    db.execute_batch("PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL")?;
    // wasmatrix holds each response back until its commits are stored, so SQLite needn't wait.
    if cfg!(target_os = "wasi") {
        db.pragma_update(None, "synchronous", "NORMAL")?;
    }
    migrate(&mut db)?;
    Ok(db)
}

fn migrate(db: &mut Connection) -> anyhow::Result<()> {
    db.execute_batch("CREATE TABLE IF NOT EXISTS migrations (name TEXT PRIMARY KEY)")?;
    let mut all = fs::read_dir("migrations")?.collect::<Result<Vec<_>, _>>()?;
    all.retain(|file| file.path().extension().is_some_and(|end| end == "sql"));
    all.sort_by_key(|file| file.file_name());
    for file in all {
        let name = file.file_name().to_string_lossy().into_owned();
        let change = db.transaction()?;
        if change.execute("INSERT OR IGNORE INTO migrations VALUES (?)", [&name])? > 0 {
            let sql = fs::read_to_string(file.path())?;
            change.execute_batch(&sql).context(name)?;
        }
        change.commit()?;
    }
    Ok(())
}
