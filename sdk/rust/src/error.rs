use std::fmt;

use crate::imports;

/// The result of a call.
pub type Result<T> = std::result::Result<T, Error>;

/// The kind of a failure. docs/reference/guest-abi.md lists the numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Status {
    /// Invalid arguments.
    InvalidRequest,
    /// This instance has no grant of this capability.
    UnknownGrant,
    /// The grant doesn't allow this.
    PermissionDenied,
    /// The provider is not available.
    Unavailable,
    /// No answer in time; a write may have been carried out.
    Timeout,
    /// The key doesn't exist.
    NotFound,
    /// The key is at another revision, or another transaction is in the way.
    Conflict,
    /// A limit was exceeded.
    Exhausted,
    /// A fault of the provider or its node.
    Internal,
    /// A status that this crate doesn't know.
    Other(i32),
}

/// A failed call.
#[derive(Debug, Clone)]
pub struct Error {
    status: Status,
    message: String,
    code: String,
}

impl Error {
    /// The kind of the failure.
    pub fn status(&self) -> Status {
        self.status
    }

    /// Why a database has rejected a statement: SQLite's extended result code, PostgreSQL's SQLSTATE or
    /// MySQL's error number. It is empty for other errors.
    pub fn code(&self) -> &str {
        &self.code
    }

    pub(crate) fn with_code(self, code: String) -> Self {
        Error { code, ..self }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Error {}

impl From<Error> for std::io::Error {
    fn from(e: Error) -> Self {
        use std::io::ErrorKind::*;
        let kind = match e.status {
            Status::InvalidRequest => InvalidInput,
            Status::PermissionDenied | Status::UnknownGrant => PermissionDenied,
            Status::Timeout => TimedOut,
            Status::NotFound => NotFound,
            _ => Other,
        };
        std::io::Error::new(kind, e)
    }
}

/// Converts the return value of a call to an error if it is negative.
pub(crate) fn called(value: i32) -> Result<i32> {
    if value >= 0 {
        return Ok(value);
    }
    let status = match value {
        -1 => Status::InvalidRequest,
        -2 => Status::UnknownGrant,
        -3 => Status::PermissionDenied,
        -4 => Status::Unavailable,
        -5 => Status::Timeout,
        -6 => Status::NotFound,
        -7 => Status::Conflict,
        -8 => Status::Exhausted,
        -9 => Status::Internal,
        other => Status::Other(other),
    };
    let message = String::from_utf8_lossy(&imports::result()).into_owned();
    Err(Error { status, message, code: String::new() })
}
