use std::io::{self, Read, Write};
use std::time::Duration;

use crate::imports::{append_item, call, items, milliseconds, result, text};
use crate::Result;

/// Makes HTTP requests to other hosts, at most 16 at once.
#[derive(Debug, Clone)]
pub struct Web {
    capability: String,
}

/// Returns the HTTP client of a capability.
pub fn http(capability: &str) -> Web {
    Web {
        capability: capability.to_string(),
    }
}

impl Web {
    /// Prepares a GET request.
    pub fn get(&self, url: &str) -> Request {
        self.request("GET", url)
    }

    /// Prepares a request with any method.
    pub fn request(&self, method: &str, url: &str) -> Request {
        Request {
            capability: self.capability.clone(),
            method: method.to_string(),
            url: url.to_string(),
            header: Vec::new(),
            limit: 0,
            follow: true,
        }
    }
}

/// A request that wasn't sent yet. The provider follows redirects, unless you want to get them, and
/// checks each host against the grant.
#[derive(Debug, Clone)]
pub struct Request {
    capability: String,
    method: String,
    url: String,
    header: Vec<u8>,
    limit: i64,
    follow: bool,
}

impl Request {
    /// Adds a header field.
    pub fn header(mut self, name: &str, value: &str) -> Self {
        append_item(&mut self.header, name.as_bytes());
        append_item(&mut self.header, value.as_bytes());
        self
    }

    /// Limits the time of the whole exchange, including the response body.
    pub fn limit(mut self, limit: Duration) -> Self {
        self.limit = milliseconds(limit).max(1);
        self
    }

    /// Makes redirects responses, instead of following them.
    pub fn return_redirects(mut self) -> Self {
        self.follow = false;
        self
    }

    /// Sends the request without a body.
    pub fn send(self) -> Result<Response> {
        self.open(0)?.answer()
    }

    /// Sends the request with a body.
    pub fn send_body(self, body: impl AsRef<[u8]>) -> Result<Response> {
        let body = body.as_ref();
        let exchange = self.open(body.len() as i64)?;
        if !body.is_empty() {
            exchange.write(body)?;
        }
        exchange.answer()
    }

    /// Sends the request with a body of unknown length.
    pub fn stream(self) -> Result<Body> {
        Ok(Body(self.open(-1)?))
    }

    fn open(&self, length: i64) -> Result<Exchange> {
        let exchange = call!(http_open & self.capability, &self.method, &self.url, &self.header, = length, = self.limit).map(Exchange)?;
        if !self.follow {
            call!(http_options = exchange.0, = 0, = 0, = 0, = 0)?;
        }
        Ok(exchange)
    }
}

/// The id of an open request.
#[derive(Debug)]
struct Exchange(i32);

impl Exchange {
    fn write(&self, data: &[u8]) -> Result<usize> {
        Ok(call!(http_write = self.0, &data)? as usize)
    }

    fn answer(self) -> Result<Response> {
        let status = call!(http_send = self.0)? as u16;
        let header = fields();
        Ok(Response {
            exchange: self,
            status,
            header,
        })
    }
}

/// Decodes the result of the previous call, a list of names and values.
fn fields() -> Vec<(String, String)> {
    let list = result();
    items(&list)
        .as_chunks()
        .0
        .iter()
        .map(|[name, value]| (text(name), text(value)))
        .collect()
}

impl Drop for Exchange {
    fn drop(&mut self) {
        let _ = call!(http_close = self.0); // never fails
    }
}

/// A request body that is being written.
#[derive(Debug)]
pub struct Body(Exchange);

impl Body {
    /// Adds a trailer, which is sent after the body.
    pub fn trailer(&mut self, name: &str, value: &str) -> Result<()> {
        let mut list = Vec::new();
        append_item(&mut list, name.as_bytes());
        append_item(&mut list, value.as_bytes());
        call!(http_write_trailers = self.0 .0, &list).map(drop)
    }

    /// Ends the body and waits for the response.
    pub fn send(self) -> Result<Response> {
        self.0.answer()
    }
}

impl Write for Body {
    /// Accepts fewer bytes if the server doesn't want the rest. Its response says why.
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        Ok(self.0.write(data)?)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A response. Read the body from it.
#[derive(Debug)]
pub struct Response {
    exchange: Exchange,
    status: u16,
    header: Vec<(String, String)>,
}

impl Response {
    /// The status code, such as 200.
    pub fn status(&self) -> u16 {
        self.status
    }

    /// The first header field with this name, ignoring case.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers()
            .find(|(n, _)| n.eq_ignore_ascii_case(name))
            .map(|(_, value)| value)
    }

    /// All header fields.
    pub fn headers(&self) -> impl Iterator<Item = (&str, &str)> {
        self.header
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// The trailers. They arrive after the whole body.
    pub fn trailers(&self) -> Result<Vec<(String, String)>> {
        call!(http_read_trailers = self.exchange.0)?;
        Ok(fields())
    }

    /// Reads the whole body.
    pub fn bytes(mut self) -> io::Result<Vec<u8>> {
        let mut all = Vec::new();
        self.read_to_end(&mut all)?;
        Ok(all)
    }
}

impl Read for Response {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        Ok(call!(http_read = self.exchange.0, = to.as_mut_ptr(), = to.len() as u32)? as usize)
    }
}
