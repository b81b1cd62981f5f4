//! SQL databases.
//!
//! ```no_run
//! # fn main() -> wasmatrix::Result<()> {
//! let db = wasmatrix::sql::open("sql")?;
//! db.run("INSERT INTO notes (text) VALUES (?)", &["hello".into()])?;
//! for row in db.run("SELECT id, text FROM notes", &[])?.rows {
//!     println!("{:?} {:?}", row[0].as_i64(), row[1].as_str());
//! }
//! # Ok(()) }
//! ```

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use crate::imports::{self, append_item, call, milliseconds, result, text};
use crate::Result;

/// A connection to a database. Dropping it rolls back its transaction.
#[derive(Debug)]
pub struct Connection {
    pub(crate) number: u32,
    capability: String,
    database: String,
    timeout_ms: i64,
}

/// An argument of a statement, or a value in a row.
#[derive(Debug, Clone, PartialEq)]
#[allow(missing_docs)]
pub enum Value {
    Null,
    Integer(i64),
    Real(f64),
    Text(String),
    Blob(Vec<u8>),
    /// SQLite stores and returns it as an integer.
    Boolean(bool),
    /// In the format of RFC 3339. SQLite stores and returns it as text.
    Time(String),
}

/// A column of a result.
#[derive(Debug, Clone)]
pub struct Column {
    /// Its name.
    pub name: String,
    /// Its type, as the database names it; empty if unknown.
    pub declared: String,
}

/// The result of a statement.
#[derive(Debug, Clone)]
pub struct Outcome {
    /// The number of inserted, updated or deleted rows.
    pub changes: i64,
    /// The id of the row that the connection has inserted last; 0 with PostgreSQL.
    pub last_insert_id: i64,
    /// The columns of the rows.
    pub columns: Vec<Column>,
    /// The rows, each with one value per column.
    pub rows: Vec<Vec<Value>>,
}

/// Opens the instance's own database at a provider, such as `"sql"`, or another one with
/// `"sql/NAME"`. That needs the permission `sql:database:NAME`.
pub fn open(address: &str) -> Result<Connection> {
    static NEXT: AtomicU32 = AtomicU32::new(1);
    let (capability, database) = address.split_once('/').unwrap_or((address, ""));
    call!(sql_dialect & capability, &database)?;
    Ok(Connection {
        number: NEXT.fetch_add(1, Ordering::Relaxed),
        capability: capability.to_string(),
        database: database.to_string(),
        timeout_ms: 0,
    })
}

impl Connection {
    /// Runs a statement. [`Error::code`](crate::Error::code) says why the database has rejected it.
    pub fn run(&self, statement: &str, args: &[Value]) -> Result<Outcome> {
        self.call(statement, args.iter(), &[])
    }

    /// Runs a statement with parameters such as `:id`. The names have no prefix.
    pub fn run_named(&self, statement: &str, args: &[(&str, Value)]) -> Result<Outcome> {
        let mut names = Vec::new();
        args.iter().for_each(|(name, _)| append_item(&mut names, name.as_bytes()));
        self.call(statement, args.iter().map(|(_, value)| value), &names)
    }

    /// Whether the connection is in a transaction.
    pub fn in_transaction(&self) -> bool {
        unsafe { imports::sql_in_transaction(self.number) > 0 }
    }

    /// Limits the time of each further statement.
    pub fn set_timeout(&mut self, limit: Option<Duration>) {
        self.timeout_ms = limit.map_or(0, |limit| milliseconds(limit).max(1));
    }

    fn call<'a>(&self, statement: &str, args: impl Iterator<Item = &'a Value>, names: &[u8]) -> Result<Outcome> {
        let mut list = Vec::new();
        args.for_each(|value| value.append_to(&mut list));
        if let Err(e) = call!(sql_run = self.number, &self.capability, &self.database, &statement, &list, &names, = 0, = self.timeout_ms) {
            call!(sql_error_code)?;
            return Err(e.with_code(text(&result())));
        }
        let bytes = result();
        let mut rest = Values(&bytes);
        let (changes, last_insert_id, width) = (rest.integer(), rest.integer(), rest.integer());
        let columns = (0..width).map(|_| Column { name: text(rest.bytes()), declared: text(rest.bytes()) }).collect();
        let mut rows = Vec::new();
        while !rest.0.is_empty() {
            rows.push((0..width).map(|_| rest.value()).collect());
        }
        Ok(Outcome { changes, last_insert_id, columns, rows })
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        unsafe { imports::sql_close(self.number) };
    }
}

impl Value {
    /// The value, if it is an integer.
    pub fn as_i64(&self) -> Option<i64> {
        match self {
            Value::Integer(n) => Some(*n),
            _ => None,
        }
    }

    /// The value, if it is text or a time.
    pub fn as_str(&self) -> Option<&str> {
        match self {
            Value::Text(s) | Value::Time(s) => Some(s),
            _ => None,
        }
    }

    fn append_to(&self, list: &mut Vec<u8>) {
        let mut number = |kind: u8, bits: u64| {
            list.push(kind);
            list.extend_from_slice(&bits.to_le_bytes());
        };
        let (kind, bytes) = match self {
            Value::Null => return list.push(0),
            Value::Integer(n) => return number(1, *n as u64),
            Value::Real(f) => return number(2, f.to_bits()),
            Value::Boolean(b) => return number(5, *b as u64),
            Value::Text(s) => (3, s.as_bytes()),
            Value::Blob(b) => (4, &b[..]),
            Value::Time(s) => (6, s.as_bytes()),
        };
        list.push(kind);
        append_item(list, bytes);
    }
}

macro_rules! value_from {
    ($($from:ty => $case:ident),*) => {
        $(impl From<$from> for Value {
            fn from(value: $from) -> Self {
                Value::$case(value.into())
            }
        })*
    };
}
value_from!(i32 => Integer, i64 => Integer, f64 => Real, bool => Boolean, &str => Text, String => Text, &[u8] => Blob, Vec<u8> => Blob);

impl<T: Into<Value>> From<Option<T>> for Value {
    fn from(value: Option<T>) -> Self {
        value.map_or(Value::Null, Into::into)
    }
}

/// The unread part of a list of values.
struct Values<'a>(&'a [u8]);

impl<'a> Values<'a> {
    fn take(&mut self, len: usize) -> &'a [u8] {
        let (first, rest) = self.0.split_at(len);
        self.0 = rest;
        first
    }

    /// Takes a kind, and a number of `len` bytes.
    fn number(&mut self, len: usize) -> u64 {
        self.take(1 + len)[1..].iter().rev().fold(0, |n, byte| n << 8 | *byte as u64)
    }

    fn integer(&mut self) -> i64 {
        self.number(8) as i64
    }

    fn bytes(&mut self) -> &'a [u8] {
        let len = self.number(4);
        self.take(len as usize)
    }

    fn value(&mut self) -> Value {
        match self.0[0] {
            0 => {
                self.take(1);
                Value::Null
            }
            1 => Value::Integer(self.integer()),
            2 => Value::Real(f64::from_bits(self.number(8))),
            3 => Value::Text(text(self.bytes())),
            5 => Value::Boolean(self.integer() != 0),
            6 => Value::Time(text(self.bytes())),
            _ => Value::Blob(self.bytes().to_vec()),
        }
    }
}
