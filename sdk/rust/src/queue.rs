//! Queues of jobs.
//!
//! ```no_run
//! # fn main() -> wasmatrix::Result<()> {
//! let db = wasmatrix::sql::open("sql")?;
//! db.run("BEGIN IMMEDIATE", &[])?;
//! db.run("INSERT INTO photos (name) VALUES ('cat.jpg')", &[])?;
//! wasmatrix::queue::open("queue", "thumbnails").job(b"cat.jpg").send_in(&db)?;
//! db.run("COMMIT", &[])?;
//! # Ok(()) }
//! ```

use std::io::{self, Read};
use std::time::Duration;

use crate::imports::{call, milliseconds, result, text};
use crate::{sql, Result};

/// A queue to which jobs can be sent.
#[derive(Debug, Clone)]
pub struct Queue {
    capability: String,
    name: String,
}

/// Returns a queue of the instance's app. Others are named `APP/NAME`, and need the permission
/// `queue:send:APP/NAME`.
pub fn open(capability: &str, name: &str) -> Queue {
    Queue { capability: capability.to_string(), name: name.to_string() }
}

impl Queue {
    /// Adds a job and returns its id. The job is durable then, and runs at least once.
    pub fn send(&self, data: &[u8]) -> Result<String> {
        self.job(data).send()
    }

    /// Begins a job with options.
    pub fn job<'a>(&'a self, data: &'a [u8]) -> NewJob<'a> {
        NewJob { queue: self, data, key: "", delay_ms: 0 }
    }
}

/// A job that hasn't been sent yet.
#[derive(Debug, Clone)]
#[must_use = "call send or send_in"]
pub struct NewJob<'a> {
    queue: &'a Queue,
    data: &'a [u8],
    key: &'a str,
    delay_ms: i64,
}

impl<'a> NewJob<'a> {
    /// Lets the job start only after this time.
    pub fn delay(self, delay: Duration) -> Self {
        NewJob { delay_ms: milliseconds(delay), ..self }
    }

    /// Prevents duplicates. While a job with this key waits or runs, sending another one adds
    /// nothing, and returns the id of the first.
    pub fn key(self, key: &'a str) -> Self {
        NewJob { key, ..self }
    }

    /// Like [`Queue::send`].
    pub fn send(self) -> Result<String> {
        self.call(-1)
    }

    /// Adds the job in the open transaction of a connection to the database of the queue's app. The
    /// job exists only if that commits.
    pub fn send_in(self, connection: &sql::Connection) -> Result<String> {
        self.call(connection.number.into())
    }

    fn call(self, connection: i64) -> Result<String> {
        call!(queue_send & self.queue.capability, &self.queue.name, &self.data, &self.key, = self.delay_ms, = connection)?;
        Ok(text(&result()))
    }
}

/// The job for which a guest runs.
#[derive(Debug, Clone)]
pub struct Job {
    /// The same in all attempts.
    pub id: String,
    /// 1 for the first.
    pub attempt: u32,
    /// What was sent.
    pub data: Vec<u8>,
}

/// Reads the job of a guest that runs with `--queue`. The job is finished if `main` succeeds, and
/// retried if it returns an error or panics.
pub fn job() -> io::Result<Job> {
    let variable = |name| std::env::var(name).map_err(|_| io::Error::new(io::ErrorKind::NotFound, NO_JOB));
    let (id, attempt) = (variable("WASMATRIX_JOB_ID")?, variable("WASMATRIX_JOB_ATTEMPT")?);
    let attempt = attempt.parse().map_err(|e| io::Error::new(io::ErrorKind::InvalidData, e))?;
    let mut data = Vec::new();
    io::stdin().read_to_end(&mut data)?;
    Ok(Job { id, attempt, data })
}

const NO_JOB: &str = "this guest has no job; run it with --queue NAME";
