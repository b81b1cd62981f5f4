//! A chat. Bytes are sent back, and some texts are orders.
use std::time::Duration;

use wasmatrix::serve::Request;
use wasmatrix::websocket::{Event, WebSocket};

wasmatrix::handle!(chat);

fn chat(request: Request) -> std::io::Result<()> {
    let bus = wasmatrix::messaging("messaging");
    let _room = bus.subscribe_each("chat")?;
    let mut client = WebSocket::accept(&request)?;
    let mut timeout = None;
    loop {
        match client.receive(timeout.take())? {
            Event::Text(text) if text == "wait" => timeout = Some(Duration::from_millis(10)),
            Event::Text(text) if text == "close" => return client.close(4001, "as ordered"),
            Event::Text(text) => bus.publish("chat", text)?,
            Event::Binary(data) => client.send_binary(&data)?,
            Event::Message(m) => client.send_text(&String::from_utf8_lossy(&m.data))?,
            Event::Closed { code, reason } => {
                eprintln!("closed with {code} {reason}");
                return Ok(());
            }
            _ => client.send_text("timeout")?,
        }
    }
}
