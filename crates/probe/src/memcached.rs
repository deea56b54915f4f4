//! Memcached's text protocol.

use std::net::SocketAddr;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::settings::Target;
use crate::{ACCOUNT, Failure, Result};

async fn ask(address: SocketAddr, commands: &str) -> Result<String> {
    let (mut stream, mut answer) = (TcpStream::connect(address).await?, String::new());
    stream
        .write_all(format!("{commands}\r\nquit\r\n").as_bytes())
        .await?;
    stream.take(1024).read_to_string(&mut answer).await?;
    Ok(answer)
}

fn expect(is_right: bool, answer: &str) -> Result {
    is_right
        .then_some(())
        .ok_or_else(|| Failure::Fails(format!("unexpected answer {answer:?}")))
}

pub(crate) async fn round_trip(target: &Target) -> Result {
    let value = crate::nonce();
    let commands = format!(
        "set {ACCOUNT} 0 60 {}\r\n{value}\r\nget {ACCOUNT}",
        value.len()
    );
    let answer = ask(target.address, &commands).await?;
    // A cache may lose any value, as it does when it is emptied.
    expect(
        answer.contains(&value) || answer == "STORED\r\nEND\r\n",
        &answer,
    )
}
