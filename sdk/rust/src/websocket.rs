//! WebSockets of clients, in guests that [answer requests](crate::serve).
//!
//! ```no_run
//! use wasmatrix::serve::Request;
//! use wasmatrix::websocket::{Event, WebSocket};
//!
//! wasmatrix::handle!(chat);
//!
//! fn chat(request: Request) -> std::io::Result<()> {
//!     let bus = wasmatrix::messaging("messaging");
//!     let _room = bus.subscribe_each("chat")?;
//!     let mut client = WebSocket::accept(&request)?;
//!     loop {
//!         match client.receive(None)? {
//!             Event::Text(text) => bus.publish("chat", text)?,
//!             Event::Message(m) => client.send_text(&String::from_utf8_lossy(&m.data))?,
//!             Event::Closed { .. } => return Ok(()),
//!             _ => {}
//!         }
//!     }
//! }
//! ```
use std::fs::File;
use std::io::{self, ErrorKind, Read, Write};
use std::os::wasi::io::{AsRawFd, FromRawFd};
use std::time::{Duration, Instant};

use crate::imports::{append_item, call, number, text};
use crate::serve::{Request, Response};
use crate::{Message, Status};

const TEXT: u8 = 1;
const BINARY: u8 = 2;
const CLOSE: u8 = 8;
const PING: u8 = 9;
const PONG: u8 = 10;

/// What [`WebSocket::receive`] has waited for.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum Event {
    /// A text from the client.
    Text(String),
    /// Bytes from the client.
    Binary(Vec<u8>),
    /// A message for one of the guest's subscriptions.
    Message(Message),
    /// Nothing has arrived in time.
    Timeout,
    /// The connection has ended.
    Closed {
        /// The close code: 1005 if the frame has none, and 1006 without a frame.
        code: u16,
        /// The reason in the close frame.
        reason: String,
    },
}

/// The connection to the client. When it is dropped, it is closed with code 1000.
#[derive(Debug)]
pub struct WebSocket {
    conn: File,
    bell: File,          // has a byte to read when a message may have arrived
    rung: bool,          // a message may wait
    message_first: bool, // messages and the client take turns
    pending: Vec<u8>,    // frames, of which the last may be incomplete
    opcode: u8,          // of the current message
    message: Vec<u8>,
    closed: Option<(u16, String)>,
}

impl WebSocket {
    /// Accepts a client. A browser's page must be from the same host, because other sites could use
    /// the cookies of its user. Their requests get status 403, and the guest ends.
    pub fn accept(request: &Request) -> io::Result<WebSocket> {
        let host = request.header("Origin").map(|origin| origin.split_once("://").map_or(origin, |(_, host)| host));
        if matches!(host, Some(host) if !host.eq_ignore_ascii_case(&request.host)) {
            return refuse(403, "the request for a WebSocket comes from a page of another host\n");
        }
        WebSocket::accept_any(&[])
    }

    /// Accepts a client from any origin, with header fields such as `Sec-WebSocket-Protocol`. If the
    /// request is no valid handshake, the node answers it and ends the guest.
    pub fn accept_any(header: &[(&str, &str)]) -> io::Result<WebSocket> {
        let mut fields = Vec::new();
        for (name, value) in header {
            append_item(&mut fields, name.as_bytes());
            append_item(&mut fields, value.as_bytes());
        }
        let conn = match call!(response_begin = 101, &fields) {
            Err(e) if e.to_string().ends_with("between 200 and 599") => {
                return refuse(501, "the node of this service has a version of wasmatrix without WebSockets; upgrade it\n");
            }
            other => other?,
        };
        // Safe: both descriptors are new.
        let (conn, bell) = unsafe { (File::from_raw_fd(conn), File::from_raw_fd(number() as i32)) };
        Ok(WebSocket {
            conn,
            bell,
            rung: true,
            message_first: false,
            pending: Vec::new(),
            opcode: TEXT,
            message: Vec::new(),
            closed: None,
        })
    }

    /// Waits for the client and for all subscriptions, without a limit if `timeout` is `None`. It
    /// answers pings and close frames.
    pub fn receive(&mut self, timeout: Option<Duration>) -> io::Result<Event> {
        let began = Instant::now();
        self.message_first = !self.message_first;
        loop {
            if (!self.message_first || self.closed.is_some())
                && let Some(event) = self.of_client()
            {
                return Ok(event);
            }
            if let Some(event) = self.of_subscriptions()?.or_else(|| self.of_client()) {
                if self.rung {
                    self.wait(Some(Duration::ZERO))?; // or else a stream of messages would shut the client out
                }
                return Ok(event);
            }
            if !self.wait(timeout.map(|t| t.saturating_sub(began.elapsed())))? {
                return Ok(Event::Timeout);
            }
        }
    }

    /// Sends a text. It waits while the client is slow.
    pub fn send_text(&mut self, text: &str) -> io::Result<()> {
        self.send(TEXT, text.as_bytes())
    }

    /// Sends bytes. It waits while the client is slow.
    pub fn send_binary(&mut self, data: &[u8]) -> io::Result<()> {
        self.send(BINARY, data)
    }

    /// Ends the connection with a close code, and a reason of up to 123 bytes.
    pub fn close(mut self, code: u16, reason: &str) -> io::Result<()> {
        if reason.len() > 123 {
            return Err(io::Error::new(ErrorKind::InvalidInput, "the reason for closing has more than 123 bytes"));
        }
        self.send(CLOSE, &[&code.to_be_bytes(), reason.as_bytes()].concat())
    }

    fn of_subscriptions(&mut self) -> io::Result<Option<Event>> {
        if !self.rung {
            return Ok(None);
        }
        match crate::receive(Some(Duration::ZERO)) {
            Ok(message) => Ok(Some(Event::Message(message))),
            // There is no message, or no subscription.
            Err(e) if matches!(e.status(), Status::Timeout | Status::InvalidRequest) => {
                self.rung = false;
                Ok(None)
            }
            Err(e) => Err(e.into()),
        }
    }

    /// Returns the next event among the frames that have been read. The node has checked them.
    fn of_client(&mut self) -> Option<Event> {
        while let Some((first, payload)) = take_frame(&mut self.pending) {
            match first & 0x0f {
                PING => drop(self.send(PONG, &payload)), // if the client is gone, reading says so
                PONG => {}
                CLOSE if payload.len() < 2 => self.end(1005, String::new()),
                CLOSE => self.end(u16::from_be_bytes([payload[0], payload[1]]), text(&payload[2..])),
                opcode => {
                    self.opcode = if opcode == 0 { self.opcode } else { opcode };
                    self.message.extend(payload);
                    if first & 0x80 == 0 {
                        continue;
                    }
                    let message = std::mem::take(&mut self.message);
                    if self.opcode == BINARY {
                        return Some(Event::Binary(message));
                    }
                    match String::from_utf8(message) {
                        Ok(text) => return Some(Event::Text(text)),
                        Err(_) => self.end(1007, "a text is not UTF-8".to_string()),
                    }
                }
            }
        }
        self.closed.clone().map(|(code, reason)| Event::Closed { code, reason })
    }

    /// Sends the close frame that follows the client's last frame.
    fn end(&mut self, code: u16, reason: String) {
        let answer = match code {
            1000..=1003 | 1007..=1014 | 3000..=4999 => code,
            1005 => 1000,
            _ => 1002,
        };
        let _ = self.send(CLOSE, &answer.to_be_bytes()); // the client may be gone
        self.pending.clear();
        self.closed = Some((code, reason));
    }

    /// Waits for the client or the bell, and reads what has arrived. Returns whether there was anything.
    fn wait(&mut self, timeout: Option<Duration>) -> io::Result<bool> {
        let [client, bell] = poll([&self.conn, &self.bell], timeout)?;
        if bell {
            self.rung |= self.bell.read(&mut [0])? > 0;
        }
        // Whole frames are taken before more is read, or else a fast client could fill the memory.
        if client && self.closed.is_none() && frame_at(&self.pending).is_none() {
            let mut buffer = [0; 16 << 10];
            match self.conn.read(&mut buffer) {
                Ok(0) | Err(_) => self.closed = Some((1006, String::new())),
                Ok(n) => self.pending.extend_from_slice(&buffer[..n]),
            }
        }
        Ok(client || bell)
    }

    fn send(&mut self, opcode: u8, payload: &[u8]) -> io::Result<()> {
        let mut frame = vec![0x80 | opcode];
        match payload.len() {
            len @ 0..=125 => frame.push(len as u8),
            len @ 126..=0xffff => frame.extend([126].into_iter().chain((len as u16).to_be_bytes())),
            len => frame.extend([127].into_iter().chain((len as u64).to_be_bytes())),
        }
        frame.extend_from_slice(payload);
        self.conn.write_all(&frame)
    }
}

impl Drop for WebSocket {
    fn drop(&mut self) {
        let _ = self.send(CLOSE, &1000u16.to_be_bytes()); // the node discards it after another close frame
    }
}

/// Answers a handshake, and ends the guest. An error would make its handler fail, and the client would lose the answer.
fn refuse(status: u16, reason: &str) -> io::Result<WebSocket> {
    Response::new(status).send(reason)?;
    std::process::exit(0)
}

/// Returns where the payload of a client's first frame begins and ends, if all of it is there.
fn frame_at(frames: &[u8]) -> Option<(usize, usize)> {
    let (start, len) = match frames.get(1)? & 0x7f {
        126 => (8, usize::from(u16::from_be_bytes(frames.get(2..4)?.try_into().ok()?))),
        127 => (14, u64::from_be_bytes(frames.get(2..10)?.try_into().ok()?) as usize),
        len => (6, usize::from(len)),
    };
    (frames.len() >= start + len).then_some((start, start + len))
}

/// Removes a client's first frame, and returns its first byte and its payload.
fn take_frame(frames: &mut Vec<u8>) -> Option<(u8, Vec<u8>)> {
    let (start, end) = frame_at(frames)?;
    let mask = frames[start - 4..start].iter().cycle();
    let frame = (frames[0], frames[start..end].iter().zip(mask).map(|(byte, mask)| byte ^ mask).collect());
    frames.drain(..end);
    Some(frame)
}

#[link(wasm_import_module = "wasi_snapshot_preview1")]
unsafe extern "C" {
    fn poll_oneoff(subscriptions: *const [u64; 6], events: *mut [u64; 4], count: u32, occurred: *mut u32) -> i32;
}

/// Waits until one of two files can be read, and returns which can.
fn poll(files: [&File; 2], timeout: Option<Duration>) -> io::Result<[bool; 2]> {
    // A subscription has the caller's number, its type, and then a descriptor, or a clock and a time.
    const CLOCK: u64 = 0;
    const READ: u64 = 1;
    const MONOTONIC: u64 = 1;
    let nanoseconds = timeout.map_or(u64::MAX, |t| u64::try_from(t.as_nanos()).unwrap_or(u64::MAX));
    let read = |n: usize| [n as u64, READ, files[n].as_raw_fd() as u64, 0, 0, 0];
    let subscriptions = [read(0), read(1), [2, CLOCK, MONOTONIC, nanoseconds, 0, 0]];
    let (mut events, mut occurred) = ([[0; 4]; 3], 0);
    // Safe: there is room for an event for each subscription.
    match unsafe { poll_oneoff(subscriptions.as_ptr(), events.as_mut_ptr(), 3, &mut occurred) } {
        0 => Ok([0, 1].map(|n| events[..occurred as usize].iter().any(|event| event[0] == n))),
        errno => Err(io::Error::from_raw_os_error(errno)),
    }
}
