//! Key-value stores, blobs, SQL, HTTP, TCP and messaging for wasmatrix guests.
//!
//! ```no_run
//! # fn main() -> wasmatrix::Result<()> {
//! let kv = wasmatrix::kv("kv");
//! let visits = kv.increment("visits", 1)?;
//! if let Some(greeting) = kv.get("greeting")? { /* … */ }
//!
//! let page = wasmatrix::http("http").get("https://example.com/").send()?;
//! println!("{}", page.status());
//!
//! for job in wasmatrix::messaging("messaging").subscribe("jobs.*")? {
//!     job?.reply(b"done")?;
//! }
//! # Ok(()) }
//! ```
//!
//! Each function takes the id of a capability, for which the instance needs a grant: `wasmatrix run
//! --capability kv=kv:read,kv:write guest.wasm`. Grants can change while the guest runs.
//!
//! Build guests for `wasm32-wasip1`. A guest has a single thread, which calls block. The crate has
//! no dependencies.
#![deny(missing_docs)]

pub mod blob;
mod error;
mod http;
mod imports;
mod kv;
mod messaging;
pub mod queue;
pub mod serve;
pub mod sql;
#[cfg(all(target_os = "wasi", not(target_env = "p2")))]
mod tcp;
#[cfg(all(target_os = "wasi", not(target_env = "p2")))]
pub mod websocket;

pub use blob::blobs;
pub use error::{Error, Result, Status};
pub use http::{http, Body, Request, Response, Web};
pub use kv::{kv, Entry, Keys, Set, Store};
pub use messaging::{dropped, messaging, receive, Bus, Message, Subscription};
#[cfg(all(target_os = "wasi", not(target_env = "p2")))]
pub use tcp::{connect, Connection};
