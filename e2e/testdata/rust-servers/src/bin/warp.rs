//! JSON with warp.

use warp::Filter;

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let json = warp::path("json").map(|| warp::reply::json(&servers::note()));
    warp::serve(json).run(servers::address()).await;
}
