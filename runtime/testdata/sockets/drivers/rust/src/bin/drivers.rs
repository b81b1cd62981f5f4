//! Uses PostgreSQL and Redis with their usual drivers, over the sockets of WASI 0.2.

use redis::Commands;
use sqlx::Connection;
use std::{env, error::Error, net::ToSocketAddrs};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    // Tokio would look the name up in another thread, which a guest doesn't have.
    let options: sqlx::postgres::PgConnectOptions = env::var("POSTGRES")?.parse()?;
    let mut addresses = (options.get_host(), options.get_port()).to_socket_addrs()?;
    let address = addresses.find(|a| a.is_ipv4()).ok_or("no address")?;

    let config: tokio_postgres::Config = env::var("POSTGRES")?.parse()?;
    let stream = tokio::net::TcpStream::connect(address).await?;
    let (client, connection) = config.connect_raw(stream, tokio_postgres::NoTls).await?;
    tokio::spawn(connection);
    let text: String = client.query_one("SELECT repeat($1, 500000)", &[&"ab"]).await?.get(0);
    println!("tokio-postgres {}", text.len());

    let mut db = sqlx::PgConnection::connect_with(&options.host(&address.ip().to_string())).await?;
    let length: i32 = sqlx::query_scalar("SELECT length($1)").bind(&text).fetch_one(&mut db).await?;
    println!("sqlx {length}");

    let mut cache = redis::Client::open(env::var("REDIS")?)?.get_connection()?;
    let () = cache.set("rust", &text)?;
    println!("redis {}", cache.get::<_, String>("rust")?.len());

    println!("{:?}", std::net::TcpListener::bind("127.0.0.1:0").map_err(|e| e.kind()));
    println!("{:?}", std::net::UdpSocket::bind("127.0.0.1:0").map_err(|e| e.kind()));
    Ok(())
}
