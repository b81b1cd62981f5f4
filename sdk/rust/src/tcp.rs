use std::fs::File;
use std::io::{self, Read, Write};
use std::os::wasi::io::{AsRawFd, FromRawFd};

use crate::imports::call;
use crate::Result;

/// A TCP connection. Reads and writes block, and wait until it is open.
#[derive(Debug)]
pub struct Connection(File);

/// Begins to connect to `HOST:PORT`. It needs the permission `tcp:connect:HOST:PORT`.
pub fn connect(capability: &str, address: &str) -> Result<Connection> {
    let descriptor = call!(tcp_connect & capability, &address)?;
    // Safe: the descriptor is new.
    Ok(Connection(unsafe { File::from_raw_fd(descriptor) }))
}

impl Connection {
    /// Whether the connection has been made. The error says why that has failed.
    pub fn is_connected(&self) -> Result<bool> {
        Ok(call!(tcp_status = self.0.as_raw_fd())? > 0)
    }
}

impl Read for Connection {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer)
    }
}

impl Write for Connection {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        self.0.write(data)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
