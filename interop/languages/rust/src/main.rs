//! The test program described in ../README.md, written with Restate's Rust SDK.

mod ledger;
mod suite;

use restate_sdk::prelude::*;

#[tokio::main]
async fn main() {
    let port: u16 = std::env::args().nth(1).unwrap().parse().unwrap();
    let key = std::env::var("E2E_REQUEST_SIGNING").unwrap();
    let endpoint = suite::bind(Endpoint::builder()).identity_key(&key).unwrap().build();
    HttpServer::new(endpoint).listen_and_serve(([127, 0, 0, 1], port).into()).await;
}
