//! Lets tokio accept connections on wasm32-wasip2.
//!
//! tokio calls `fcntl` to make each accepted socket non-blocking. The C library of Rust before 1.97
//! rejects that call, so tokio drops the connection. This crate repeats it with `ioctl`. It does
//! nothing where `fcntl` works.
//!
//! Link with `-C link-arg=--wrap=fcntl`, and add `use wasmatrix_shim as _;` to `main.rs`.

#![cfg(all(target_os = "wasi", target_env = "p2"))]

use std::ffi::c_int;

const F_SETFL: c_int = 4;
const O_NONBLOCK: c_int = 4;
const FIONBIO: c_int = 2;

extern "C" {
    fn __real_fcntl(fd: c_int, command: c_int, arguments: *const c_int) -> c_int;
    fn ioctl(fd: c_int, request: c_int, ...) -> c_int;
}

/// In WebAssembly, C passes variable arguments as a pointer to them.
#[no_mangle]
unsafe extern "C" fn __wrap_fcntl(fd: c_int, command: c_int, arguments: *const c_int) -> c_int {
    let result = __real_fcntl(fd, command, arguments);
    if result != -1 || command != F_SETFL {
        return result;
    }
    let non_blocking = *arguments & O_NONBLOCK;
    ioctl(fd, FIONBIO, &non_blocking as *const c_int)
}
