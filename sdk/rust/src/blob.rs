//! Blobs: files of any size, by key.
//!
//! ```no_run
//! # fn main() -> std::io::Result<()> {
//! let photos = wasmatrix::blobs("blob");
//! photos.write("cat.jpg").content_type("image/jpeg").send(std::io::stdin())?;
//! if let Some(mut photo) = photos.get("cat.jpg")? {
//!     std::io::copy(&mut photo, &mut std::io::stdout())?;
//! }
//! # Ok(()) }
//! ```
use std::collections::{BTreeMap, VecDeque};
use std::io::{self, Read, Write};
use std::time::{Duration, SystemTime};

use crate::imports::{self, append_item, call, items, milliseconds, number, result, text};
use crate::{Result, Status};

/// A bucket of blobs.
#[derive(Debug, Clone)]
pub struct Bucket {
    capability: String,
    bucket: String,
}

/// The description of a blob.
#[derive(Debug, Clone)]
pub struct Info {
    /// The key.
    pub key: String,
    /// The size in bytes.
    pub size: u64,
    /// Changes with the content. It has no quotes.
    pub etag: String,
    /// The content type.
    pub content_type: String,
    /// When the blob was written.
    pub modified: SystemTime,
    /// Names and values.
    pub metadata: BTreeMap<String, String>,
}

impl Info {
    fn decode(description: &[u8]) -> Info {
        let all = items(description);
        let decimal = |item: &[u8]| text(item).parse::<u64>().unwrap_or_default();
        Info {
            key: text(all[0]),
            size: decimal(all[1]),
            etag: text(all[2]),
            content_type: text(all[3]),
            modified: SystemTime::UNIX_EPOCH + Duration::from_millis(decimal(all[4])),
            metadata: all[5..].as_chunks().0.iter().map(|[name, value]| (text(name), text(value))).collect(),
        }
    }
}

/// Returns the instance's own bucket, which it shares with the other components of its app.
pub fn blobs(capability: &str) -> Bucket {
    Bucket {
        capability: capability.to_string(),
        bucket: String::new(),
    }
}

/// Turns the status `NotFound` into `None`.
fn found(called: Result<i32>) -> Result<Option<i32>> {
    match called {
        Err(e) if e.status() == Status::NotFound => Ok(None),
        other => other.map(Some),
    }
}

fn signed(n: u64) -> i64 {
    i64::try_from(n).unwrap_or(i64::MAX)
}

impl Bucket {
    /// Returns another bucket. It needs the permission `blob:bucket:NAME`.
    pub fn bucket(&self, name: &str) -> Bucket {
        Bucket {
            capability: self.capability.clone(),
            bucket: name.to_string(),
        }
    }

    /// Returns the description of a blob, if it exists.
    pub fn head(&self, key: &str) -> Result<Option<Info>> {
        Ok(found(call!(blob_head & self.capability, &self.bucket, &key))?.map(|_| Info::decode(&result())))
    }

    /// Opens a blob, if it exists.
    pub fn get(&self, key: &str) -> Result<Option<Reader>> {
        self.get_range(key, 0, None)
    }

    /// Opens a blob, if it exists, to read up to `length` bytes from an offset on, or the rest.
    pub fn get_range(&self, key: &str, offset: u64, length: Option<u64>) -> Result<Option<Reader>> {
        let (offset, length) = (signed(offset), length.map_or(-1, signed));
        let opened = found(call!(blob_get & self.capability, &self.bucket, &key, = offset, = length, &""))?;
        Ok(opened.map(|id| Reader {
            info: Info::decode(&result()),
            handle: Handle(id),
        }))
    }

    /// Stores bytes as a blob.
    pub fn put(&self, key: &str, content: impl AsRef<[u8]>) -> Result<Info> {
        let writer = self.write(key).begin()?;
        call!(blob_write = writer.0 .0, &content)?;
        writer.commit()
    }

    /// Prepares a write with a content type, metadata, a condition or a streamed body.
    pub fn write<'a>(&'a self, key: &'a str) -> Put<'a> {
        Put {
            bucket: self,
            key,
            content_type: "",
            metadata: Vec::new(),
            if_match: "",
            if_absent: false,
        }
    }

    /// Deletes a blob, if it exists.
    pub fn delete(&self, key: &str) -> Result<()> {
        self.delete_if(key, "")
    }

    /// Deletes a blob if it has this ETag, or any if that is empty. Otherwise, returns a conflict.
    pub fn delete_if(&self, key: &str, etag: &str) -> Result<()> {
        call!(blob_delete & self.capability, &self.bucket, &key, &etag).map(|_| ())
    }

    /// Returns up to `limit` blobs (0 for the maximum of 1000) with a prefix that sort after the
    /// given key, in byte order, and whether there are more. Only [`Bucket::head`] is sure to return
    /// their content type and metadata.
    pub fn list(&self, prefix: &str, after: &str, limit: i32) -> Result<(Vec<Info>, bool)> {
        call!(blob_list & self.capability, &self.bucket, &prefix, &after, = limit)?;
        let page = result();
        Ok((items(&page).into_iter().map(Info::decode).collect(), number() != 0))
    }

    /// Iterates over all blobs with a prefix, like [`Bucket::list`]. It stops after an error.
    pub fn all(&self, prefix: &str) -> All<'_> {
        All {
            bucket: self,
            prefix: prefix.to_string(),
            after: String::new(),
            page: VecDeque::new(),
            more: true,
        }
    }

    /// Returns the value of the response header `Wasmatrix-Blob`, with which the node sends a blob
    /// as the body. Most guests call [`Response::send_blob`](crate::serve::Response::send_blob)
    /// instead. Don't show the value to clients.
    pub fn reference(&self, key: &str) -> Result<String> {
        call!(blob_reference & self.capability, &self.bucket, &key).map(|_| text(&result()))
    }

    /// Prepares a URL with which anybody can download (`GET`) or upload (`PUT`) a blob.
    pub fn url<'a>(&'a self, method: &'a str, key: &'a str) -> Url<'a> {
        Url {
            bucket: self,
            method,
            key,
            route: "",
            content_type: "",
            expires_ms: 0,
            max_size: 0,
            if_absent: false,
        }
    }
}

/// A reader or a writer of the host.
#[derive(Debug)]
struct Handle(i32);

impl Drop for Handle {
    fn drop(&mut self) {
        unsafe { imports::blob_close(self.0) };
    }
}

/// Reads a blob, or a range of it.
#[derive(Debug)]
pub struct Reader {
    /// The description of the whole blob.
    pub info: Info,
    handle: Handle,
}

impl Read for Reader {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        Ok(call!(blob_read = self.handle.0, = to.as_mut_ptr(), = to.len() as u32)? as usize)
    }
}

/// A write with options.
#[derive(Debug)]
pub struct Put<'a> {
    bucket: &'a Bucket,
    key: &'a str,
    content_type: &'a str,
    metadata: Vec<u8>,
    if_match: &'a str,
    if_absent: bool,
}

impl<'a> Put<'a> {
    /// Sets the content type.
    pub fn content_type(mut self, content_type: &'a str) -> Self {
        self.content_type = content_type;
        self
    }

    /// Adds a name and a value to the metadata.
    pub fn metadata(mut self, name: &str, value: &str) -> Self {
        append_item(&mut self.metadata, name.as_bytes());
        append_item(&mut self.metadata, value.as_bytes());
        self
    }

    /// Writes only if the blob has this ETag so far. Otherwise, returns a conflict.
    pub fn if_match(mut self, etag: &'a str) -> Self {
        self.if_match = etag;
        self
    }

    /// Writes only if the key doesn't exist. Otherwise, returns a conflict.
    pub fn if_absent(mut self) -> Self {
        self.if_absent = true;
        self
    }

    /// Stores all of a body, or nothing if that fails. An error of the call contains an
    /// [`Error`](crate::Error).
    pub fn send(self, mut body: impl Read) -> io::Result<Info> {
        let mut writer = self.begin()?;
        io::copy(&mut body, &mut writer)?;
        Ok(writer.commit()?)
    }

    /// Begins the write. Write the content to the result, and then commit it.
    pub fn begin(self) -> Result<Writer> {
        let (b, flags) = (self.bucket, u32::from(self.if_absent));
        call!(blob_put & b.capability, &b.bucket, &self.key, &self.content_type, &self.metadata, &self.if_match, = flags)
            .map(|id| Writer(Handle(id)))
    }
}

/// Writes a blob. If it is dropped without [`Writer::commit`], nothing is stored.
#[derive(Debug)]
pub struct Writer(Handle);

impl Writer {
    /// Stores the blob.
    pub fn commit(self) -> Result<Info> {
        call!(blob_commit = self.0 .0).map(|_| Info::decode(&result()))
    }
}

impl Write for Writer {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        call!(blob_write = self.0 .0, &data)?;
        Ok(data.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// An iterator over blobs.
#[derive(Debug)]
pub struct All<'a> {
    bucket: &'a Bucket,
    prefix: String,
    after: String,
    page: VecDeque<Info>,
    more: bool,
}

impl Iterator for All<'_> {
    type Item = Result<Info>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.page.is_empty() && self.more {
            match self.bucket.list(&self.prefix, &self.after, 0) {
                Ok((page, more)) => {
                    self.more = more && !page.is_empty();
                    self.after = page.last().map(|last| last.key.clone()).unwrap_or_default();
                    self.page = page.into();
                }
                Err(e) => {
                    self.more = false;
                    return Some(Err(e));
                }
            }
        }
        self.page.pop_front().map(Ok)
    }
}

/// A URL that wasn't signed yet.
#[derive(Debug)]
pub struct Url<'a> {
    bucket: &'a Bucket,
    method: &'a str,
    key: &'a str,
    route: &'a str,
    content_type: &'a str,
    expires_ms: i64,
    max_size: i64,
    if_absent: bool,
}

impl<'a> Url<'a> {
    /// How long the URL works. The default is 15 minutes, and the limit is 7 days.
    pub fn expires(mut self, after: Duration) -> Self {
        self.expires_ms = milliseconds(after).max(1);
        self
    }

    /// The type that an upload must have, or that a download gets in place of the blob's own.
    pub fn content_type(mut self, content_type: &'a str) -> Self {
        self.content_type = content_type;
        self
    }

    /// Limits an upload, in bytes. With 0, the limit of all blobs applies.
    pub fn max_size(mut self, bytes: u64) -> Self {
        self.max_size = signed(bytes);
        self
    }

    /// Allows an upload only while the key doesn't exist, so that it can't be replaced.
    pub fn if_absent(mut self) -> Self {
        self.if_absent = true;
        self
    }

    /// The path of a route of the app. The default is the route of the current request, or else `/`.
    pub fn route(mut self, path: &'a str) -> Self {
        self.route = path;
        self
    }

    /// Returns the URL, without a scheme and a host.
    pub fn sign(self) -> Result<String> {
        let (b, flags) = (self.bucket, u32::from(self.if_absent));
        call!(blob_sign & b.capability, &b.bucket, &self.key, &self.method, &self.route, &self.content_type,
            = self.expires_ms, = self.max_size, = flags)?;
        Ok(text(&result()))
    }
}
