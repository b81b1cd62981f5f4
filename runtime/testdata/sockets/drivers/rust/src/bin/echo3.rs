//! Talks to a server that returns all that it receives, over the sockets of WASI 0.3.

use wasip3::sockets::ip_name_lookup::resolve_addresses;
use wasip3::sockets::types::{IpAddress, IpAddressFamily, IpSocketAddress, Ipv4SocketAddress, TcpSocket};

struct Command;
wasip3::cli::command::export!(Command);

impl wasip3::exports::cli::run::Guest for Command {
    async fn run() -> Result<(), ()> {
        let port = std::env::var("PORT").unwrap().parse().unwrap();
        println!("{:?}", resolve_addresses("other.invalid".into()).await);
        let found = resolve_addresses("localhost".into()).await.unwrap();
        let address = found.iter().find_map(|a| if let IpAddress::Ipv4(a) = a { Some(*a) } else { None }).unwrap();
        let at = |port| IpSocketAddress::Ipv4(Ipv4SocketAddress { port, address });
        let new = || TcpSocket::create(IpAddressFamily::Ipv4).unwrap();
        println!("{:?}", new().connect(at(0)).await);
        println!("{:?}", new().receive().1.await);

        let socket = new();
        socket.connect(at(port)).await.unwrap();
        println!("{:?}", socket.connect(at(port)).await);
        assert_eq!(format!("{:?}", socket.get_remote_address().unwrap()), format!("{:?}", at(port)));
        let (mut writer, reader) = wasip3::wit_stream::new();
        let sent = socket.send(reader);
        let (answer, received) = socket.receive();
        drop(socket); // the streams keep the connection
        let data: Vec<u8> = (0..1_000_000u32).map(|n| (n % 251) as u8).collect();
        let write = async {
            writer.write_all(data.clone()).await;
            drop(writer);
        };
        let ((), got) = tokio::join!(write, answer.collect());
        println!("{:?}", (got == data, sent.await, received.await));
        Ok(())
    }
}

fn main() {}
