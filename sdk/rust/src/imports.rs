//! The functions of docs/reference/guest-abi.md. A string is passed as a pointer and a length.

use std::time::Duration;

#[rustfmt::skip]
#[link(wasm_import_module = "wasmatrix")]
unsafe extern "C" {
    pub fn result_len() -> i32;
    pub fn result_read(to: *mut u8, from: u32, len: u32) -> i32;
    pub fn result_number() -> i64;

    pub fn kv_get(capability: *const u8, capability_len: u32, bucket: *const u8, bucket_len: u32, key: *const u8, key_len: u32) -> i32;
    pub fn kv_exists(capability: *const u8, capability_len: u32, bucket: *const u8, bucket_len: u32, key: *const u8, key_len: u32) -> i32;
    pub fn kv_set(capability: *const u8, capability_len: u32, bucket: *const u8, bucket_len: u32, key: *const u8, key_len: u32, value: *const u8, value_len: u32, ttl_ms: i64, if_revision: i64) -> i32;
    pub fn kv_delete(capability: *const u8, capability_len: u32, bucket: *const u8, bucket_len: u32, key: *const u8, key_len: u32, if_revision: i64) -> i32;
    pub fn kv_increment(capability: *const u8, capability_len: u32, bucket: *const u8, bucket_len: u32, key: *const u8, key_len: u32, by: i64) -> i32;
    pub fn kv_list(capability: *const u8, capability_len: u32, bucket: *const u8, bucket_len: u32, prefix: *const u8, prefix_len: u32, after: *const u8, after_len: u32, limit: i32) -> i32;

    pub fn blob_head(capability: *const u8, capability_len: u32, bucket: *const u8, bucket_len: u32, key: *const u8, key_len: u32) -> i32;
    pub fn blob_get(capability: *const u8, capability_len: u32, bucket: *const u8, bucket_len: u32, key: *const u8, key_len: u32, offset: i64, length: i64, if_match: *const u8, if_match_len: u32) -> i32;
    pub fn blob_read(reader: i32, to: *mut u8, len: u32) -> i32;
    pub fn blob_put(capability: *const u8, capability_len: u32, bucket: *const u8, bucket_len: u32, key: *const u8, key_len: u32, content_type: *const u8, content_type_len: u32, metadata: *const u8, metadata_len: u32, if_match: *const u8, if_match_len: u32, flags: u32) -> i32;
    pub fn blob_write(writer: i32, data: *const u8, data_len: u32) -> i32;
    pub fn blob_commit(writer: i32) -> i32;
    pub fn blob_close(handle: i32) -> i32;
    pub fn blob_delete(capability: *const u8, capability_len: u32, bucket: *const u8, bucket_len: u32, key: *const u8, key_len: u32, if_match: *const u8, if_match_len: u32) -> i32;
    pub fn blob_list(capability: *const u8, capability_len: u32, bucket: *const u8, bucket_len: u32, prefix: *const u8, prefix_len: u32, after: *const u8, after_len: u32, limit: i32) -> i32;
    pub fn blob_reference(capability: *const u8, capability_len: u32, bucket: *const u8, bucket_len: u32, key: *const u8, key_len: u32) -> i32;
    pub fn blob_sign(capability: *const u8, capability_len: u32, bucket: *const u8, bucket_len: u32, key: *const u8, key_len: u32, method: *const u8, method_len: u32, route: *const u8, route_len: u32, content_type: *const u8, content_type_len: u32, expires_ms: i64, max_size: i64, flags: u32) -> i32;

    pub fn http_open(capability: *const u8, capability_len: u32, method: *const u8, method_len: u32, url: *const u8, url_len: u32, header: *const u8, header_len: u32, body_len: i64, limit_ms: i64) -> i32;
    pub fn http_options(request: i32, follow: i32, connect_ms: i64, first_byte_ms: i64, between_bytes_ms: i64) -> i32;
    pub fn http_write(request: i32, data: *const u8, data_len: u32) -> i32;
    pub fn http_write_trailers(request: i32, trailers: *const u8, trailers_len: u32) -> i32;
    pub fn http_send(request: i32) -> i32;
    pub fn http_read(request: i32, to: *mut u8, len: u32) -> i32;
    pub fn http_read_trailers(request: i32) -> i32;
    pub fn http_close(request: i32) -> i32;

    pub fn request_head() -> i32;
    pub fn request_read(to: *mut u8, len: u32) -> i32;
    pub fn request_trailers() -> i32;
    pub fn response_begin(status: i32, header: *const u8, header_len: u32) -> i32;
    pub fn response_write(data: *const u8, data_len: u32) -> i32;
    pub fn response_trailers(trailers: *const u8, trailers_len: u32) -> i32;

    pub fn msg_publish(capability: *const u8, capability_len: u32, subject: *const u8, subject_len: u32, data: *const u8, data_len: u32) -> i32;
    pub fn msg_request(capability: *const u8, capability_len: u32, subject: *const u8, subject_len: u32, data: *const u8, data_len: u32, timeout_ms: i64) -> i32;
    pub fn msg_reply(data: *const u8, data_len: u32) -> i32;
    pub fn msg_subscribe(capability: *const u8, capability_len: u32, subject: *const u8, subject_len: u32, flags: u32) -> i32;
    pub fn msg_unsubscribe(subscription: u32) -> i32;
    pub fn msg_receive(subscription: u32, timeout_ms: i64) -> i32;
    pub fn msg_dropped() -> i32;

    pub fn tcp_connect(capability: *const u8, capability_len: u32, address: *const u8, address_len: u32) -> i32;
    pub fn tcp_status(descriptor: i32) -> i32;

    pub fn queue_send(capability: *const u8, capability_len: u32, queue: *const u8, queue_len: u32, data: *const u8, data_len: u32, key: *const u8, key_len: u32, delay_ms: i64, connection: i64) -> i32;

    pub fn sql_dialect(capability: *const u8, capability_len: u32, database: *const u8, database_len: u32) -> i32;
    pub fn sql_run(connection: u32, capability: *const u8, capability_len: u32, database: *const u8, database_len: u32, statement: *const u8, statement_len: u32, args: *const u8, args_len: u32, names: *const u8, names_len: u32, flags: u32, timeout_ms: i64) -> i32;
    pub fn sql_error_code() -> i32;
    pub fn sql_in_transaction(connection: u32) -> i32;
    pub fn sql_close(connection: u32) -> i32;
}

/// Calls an imported function. `&x` passes a pointer and a length, `=x` passes the value itself.
macro_rules! call {
    (@ $name:ident [$($done:expr,)*]) => {
        // Safe: the host only accesses these buffers, and only during the call.
        $crate::error::called(unsafe { $crate::imports::$name($($done),*) })
    };
    (@ $name:ident [$($done:expr,)*] & $arg:expr $(, $($rest:tt)*)?) => {
        $crate::imports::call!(@ $name [$($done,)* AsRef::<[u8]>::as_ref(&$arg).as_ptr(), AsRef::<[u8]>::as_ref(&$arg).len() as u32,] $($($rest)*)?)
    };
    (@ $name:ident [$($done:expr,)*] = $arg:expr $(, $($rest:tt)*)?) => {
        $crate::imports::call!(@ $name [$($done,)* $arg,] $($($rest)*)?)
    };
    ($name:ident $($args:tt)*) => { $crate::imports::call!(@ $name [] $($args)*) };
}
pub(crate) use call;

/// The bytes of the last call's result.
pub fn result() -> Vec<u8> {
    let len = unsafe { result_len() } as usize;
    let mut bytes = vec![0; len];
    let read = unsafe { result_read(bytes.as_mut_ptr(), 0, len as u32) };
    bytes.truncate(read.max(0) as usize);
    bytes
}

/// The number of the last call's result.
pub fn number() -> i64 {
    unsafe { result_number() }
}

/// Splits a list. Each item is its length (4 bytes, little-endian) followed by its bytes.
pub fn items(mut list: &[u8]) -> Vec<&[u8]> {
    let mut all = Vec::new();
    while list.len() >= 4 {
        let (head, rest) = list.split_at(4);
        let len = u32::from_le_bytes([head[0], head[1], head[2], head[3]]) as usize;
        let (item, rest) = rest.split_at(len);
        all.push(item);
        list = rest;
    }
    all
}

pub fn append_item(list: &mut Vec<u8>, item: &[u8]) {
    list.extend_from_slice(&(item.len() as u32).to_le_bytes());
    list.extend_from_slice(item);
}

/// Rounds up, because 0 would mean no limit.
pub fn milliseconds(d: Duration) -> i64 {
    let ms = d.as_nanos().div_ceil(1_000_000);
    i64::try_from(ms).unwrap_or(i64::MAX)
}

pub fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}
