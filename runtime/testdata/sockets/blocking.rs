//! Talks to a server that returns all that it receives.

use std::io::{Read, Write};

fn main() {
    let mut server = wasmatrix::connect("tcp", &std::env::args().nth(1).unwrap()).unwrap();
    server.write_all(b"one two").unwrap();
    assert!(server.is_connected().unwrap());
    std::io::copy(&mut server.take(7), &mut std::io::stdout()).unwrap();
}
