//! Answers HTTP requests, in guests that run with `wasmatrix run --http /PATH`.
//!
//! ```no_run
//! use wasmatrix::serve::{Request, Response};
//!
//! wasmatrix::handle!(hello);
//!
//! fn hello(request: Request) -> wasmatrix::Result<()> {
//!     Response::new(200).send(format!("You asked for {}.\n", request.url))
//! }
//! ```
//!
//! Build the guest as a library, with `crate-type = ["cdylib"]`. Each request gets a new guest unless it runs
//! with --http-reuse.
use std::fmt::Display;
use std::io::{self, Read, Write};
use std::process;

use crate::blob::Bucket;
use crate::imports::{append_item, call, items, number, result, text};
use crate::Result;

/// Makes a function the guest's handler for HTTP requests. If it returns an error, the guest
/// prints it on stderr and fails.
#[macro_export]
macro_rules! handle {
    ($handler:path) => {
        /// Answers one HTTP request.
        #[unsafe(no_mangle)]
        pub extern "C" fn wasmatrix_http_handle() {
            $crate::serve::run($handler)
        }
    };
}

/// Calls a handler with the current request. Use [`handle!`](crate::handle) instead.
#[doc(hidden)]
pub fn run<E: Display>(handler: fn(Request) -> std::result::Result<(), E>) {
    let answered = match Request::receive() {
        Ok(request) => handler(request).map_err(|e| e.to_string()),
        Err(e) => Err(e.to_string()),
    };
    if let Err(e) = answered {
        eprintln!("{}", e);
        process::exit(1);
    }
}

/// A request to this guest. Read the body from it.
#[derive(Debug)]
pub struct Request {
    /// The method, such as GET.
    pub method: String,
    /// The path and the query, such as `/search?q=wasm`.
    pub url: String,
    /// The host that the client asked for.
    pub host: String,
    /// The address of the client.
    pub client: String,
    /// The length of the body, if known.
    pub length: Option<u64>,
    header: Vec<(String, String)>,
}

impl Request {
    fn receive() -> Result<Request> {
        call!(request_head)?;
        let length = number();
        let head = result();
        let head = items(&head);
        Ok(Request {
            method: text(head[0]),
            url: text(head[1]),
            host: text(head[2]),
            client: text(head[3]),
            length: u64::try_from(length).ok(),
            header: pairs(&head[4..]),
        })
    }

    /// The URL without the query.
    pub fn path(&self) -> &str {
        self.url.split('?').next().unwrap_or_default()
    }

    /// The first header field with this name, ignoring case.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers().find(|(n, _)| n.eq_ignore_ascii_case(name)).map(|(_, value)| value)
    }

    /// All header fields.
    pub fn headers(&self) -> impl Iterator<Item = (&str, &str)> {
        self.header.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// The fields after the body. Read it to its end first.
    pub fn trailers(&self) -> Result<Vec<(String, String)>> {
        call!(request_trailers)?;
        let fields = result();
        Ok(pairs(&items(&fields)))
    }
}

fn pairs(fields: &[&[u8]]) -> Vec<(String, String)> {
    fields.as_chunks().0.iter().map(|[name, value]| (text(name), text(value))).collect()
}

impl Read for Request {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        Ok(call!(request_read = to.as_mut_ptr(), = to.len() as u32)? as usize)
    }
}

/// A response that wasn't sent yet.
#[derive(Debug, Clone)]
pub struct Response {
    status: u16,
    header: Vec<u8>,
}

impl Response {
    /// Prepares a response.
    pub fn new(status: u16) -> Response {
        Response { status, header: Vec::new() }
    }

    /// Adds a header field.
    pub fn header(mut self, name: &str, value: &str) -> Self {
        append_item(&mut self.header, name.as_bytes());
        append_item(&mut self.header, value.as_bytes());
        self
    }

    /// Sends the response.
    pub fn send(self, body: impl AsRef<[u8]>) -> Result<()> {
        self.begin()?;
        call!(response_write & body).map(|_| ())
    }

    /// Sends the response with a blob as its body. The node sends the blob after the handler has
    /// returned, with ranges and conditional requests, or status 404 if it doesn't exist.
    pub fn send_blob(self, bucket: &Bucket, key: &str) -> Result<()> {
        self.header("Wasmatrix-Blob", &bucket.reference(key)?).begin().map(|_| ())
    }

    /// Sends the header. Write the body to the result.
    pub fn begin(self) -> Result<Body> {
        call!(response_begin = i32::from(self.status), &self.header).map(|_| Body(()))
    }
}

/// The body of a response. Each write is sent soon, so use a `BufWriter` for many small ones.
#[derive(Debug)]
pub struct Body(());

impl Body {
    /// Adds a trailer: a field after the body.
    pub fn trailer(&mut self, name: &str, value: &str) -> Result<()> {
        let mut field = Vec::new();
        append_item(&mut field, name.as_bytes());
        append_item(&mut field, value.as_bytes());
        call!(response_trailers & field).map(|_| ())
    }
}

impl Write for Body {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        call!(response_write & data)?;
        Ok(data.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
