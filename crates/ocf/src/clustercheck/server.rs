//! The HTTP side: any request gets 200 or 503, with the reason as its body.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use quorate_galera::verdict::Verdict;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::task::AbortHandle;

use super::check::Check;

/// Connections served at once. Where another one comes the oldest ends: a load balancer's takes milliseconds, and who only holds
/// connections open keeps nobody out.
pub const CONNECTIONS_MAX: usize = 64;
/// Longest request head.
pub const REQUEST_BYTES_MAX: usize = 8 * 1024;
/// Connections that the operating system keeps waiting.
const BACKLOG: u32 = 1024;
/// A client that takes longer to send its request is dropped.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Listens, on an IPv6 address to IPv6 only. Fails at once where the address is taken, so that a unit's start fails too.
///
/// # Errors
/// What the operating system says of the address.
pub async fn bind(address: SocketAddr) -> std::io::Result<TcpListener> {
    if address.is_ipv4() {
        return TcpListener::bind(address).await;
    }
    let socket = TcpSocket::new_v6()?;
    // `::` is IPv4's clients, too, unless one says so.
    rustix::net::sockopt::set_ipv6_v6only(&socket, true)?;
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// Serves until the future is dropped.
pub async fn serve(listener: TcpListener, check: Arc<Check>) {
    let mut served: VecDeque<AbortOnDrop> = VecDeque::new();
    loop {
        // A failed accept (no file descriptors, a client that is gone) concerns that client alone; giving
        // others a turn keeps a persistent failure from spinning.
        let Ok((stream, _)) = listener.accept().await else {
            tokio::task::yield_now().await;
            continue;
        };
        served.retain(|one| !one.0.is_finished());
        if served.len() >= CONNECTIONS_MAX {
            served.pop_front();
        }
        let check = check.clone();
        let one = tokio::spawn(async move {
            let _ = tokio::time::timeout(REQUEST_TIMEOUT, answer(stream, &check)).await;
        });
        served.push_back(AbortOnDrop(one.abort_handle()));
    }
}

/// A connection that ends with its place.
struct AbortOnDrop(AbortHandle);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.abort();
    }
}

async fn answer(mut stream: TcpStream, check: &Check) -> std::io::Result<()> {
    let Some(is_head) = read_request(&mut stream).await? else {
        let bad = response(
            "400 Bad Request",
            "This is not an HTTP request.",
            Body::Included,
        );
        return stream.write_all(&bad).await;
    };
    let verdict = check.verdict().await;
    let body = if is_head {
        Body::Omitted
    } else {
        Body::Included
    };
    stream.write_all(&render(&verdict, body)).await?;
    stream.shutdown().await
}

/// Reads a request's head; `Some(true)` for HEAD, `None` for what is no HTTP or is too long.
///
/// # Errors
/// The connection's.
pub async fn read_request(stream: &mut (impl AsyncRead + Unpin)) -> std::io::Result<Option<bool>> {
    let mut head = Vec::new();
    let mut chunk = [0; 1024];
    loop {
        let read = stream.read(&mut chunk).await?;
        head.extend_from_slice(&chunk[..read]);
        let complete =
            head.windows(4).any(|w| w == b"\r\n\r\n") || head.windows(2).any(|w| w == b"\n\n");
        if complete {
            return Ok(method(&head).map(|method| method == "HEAD"));
        }
        if read == 0 || head.len() > REQUEST_BYTES_MAX {
            return Ok(None);
        }
    }
}

fn method(head: &[u8]) -> Option<&str> {
    let line = head.split(|byte| *byte == b'\n').next()?;
    let line = std::str::from_utf8(line).ok()?.trim_end();
    let mut words = line.split(' ');
    let (method, _path, version) = (words.next()?, words.next()?, words.next()?);
    (version.starts_with("HTTP/") && words.next().is_none()).then_some(method)
}

#[derive(Clone, Copy)]
enum Body {
    Included,
    Omitted,
}

fn render(verdict: &Verdict, body: Body) -> Vec<u8> {
    let status = if verdict.serves {
        "200 OK"
    } else {
        "503 Service Unavailable"
    };
    response(status, &verdict.reason, body)
}

fn response(status: &str, text: &str, body: Body) -> Vec<u8> {
    let length = text.len() + 2;
    let mut out = format!(
        "HTTP/1.1 {status}\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n"
    );
    if matches!(body, Body::Included) {
        out.push_str(text);
        out.push_str("\r\n");
    }
    out.into_bytes()
}

#[cfg(test)]
mod tests {
    use quorate_galera::verdict::Policy;

    use super::*;
    use crate::clustercheck::check::Settings;
    use crate::my_cnf::Client;

    /// A server of its own, and where it listens.
    async fn server(client: Client) -> (SocketAddr, AbortOnDrop) {
        let listener = bind("127.0.0.1:0".parse().expect("address"))
            .await
            .expect("a free port");
        let address = listener.local_addr().expect("bound");
        let check = Arc::new(Check::new(Settings {
            client,
            policy: Policy::default(),
            cache: Duration::ZERO,
            timeout: Duration::from_secs(2),
            maintenance_file: None,
        }));
        let serving = tokio::spawn(serve(listener, check));
        (address, AbortOnDrop(serving.abort_handle()))
    }

    async fn ask(request: &[u8], client: Client) -> String {
        let (address, _serving) = server(client).await;
        ask_at(address, request).await
    }

    async fn ask_at(address: SocketAddr, request: &[u8]) -> String {
        let mut stream = TcpStream::connect(address).await.expect("connected");
        stream.write_all(request).await.expect("sent");
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.expect("answered");
        answer
    }

    fn nowhere() -> Client {
        Client {
            socket: Some("/nonexistent/socket".into()),
            ..Client::default()
        }
    }

    #[tokio::test]
    async fn a_dead_database_is_503_with_the_reason() {
        let answer = ask(b"OPTIONS / HTTP/1.0\r\n\r\n", nowhere()).await;
        assert!(answer.starts_with("HTTP/1.1 503 "), "{answer}");
        assert!(answer.contains("Cannot query the database"), "{answer}");
    }

    #[tokio::test]
    async fn head_has_no_body() {
        let answer = ask(b"HEAD / HTTP/1.1\r\nHost: x\r\n\r\n", nowhere()).await;
        assert!(answer.starts_with("HTTP/1.1 503 "), "{answer}");
        assert!(answer.ends_with("\r\n\r\n"), "{answer}");
    }

    #[tokio::test]
    async fn who_connects_and_says_nothing_keeps_nobody_out() {
        let (address, _serving) = server(nowhere()).await;
        let mut silent = Vec::new();
        for _ in 0..2 * CONNECTIONS_MAX {
            silent.push(TcpStream::connect(address).await.expect("connected"));
        }
        let answer = ask_at(address, b"GET / HTTP/1.0\r\n\r\n").await;
        assert!(answer.starts_with("HTTP/1.1 503 "), "{answer}");
        // The first one was given up for the others.
        let mut rest = Vec::new();
        let _ = silent[0].read_to_end(&mut rest).await;
        assert_eq!(rest, b"");
    }

    #[tokio::test]
    async fn garbage_is_400() {
        let answer = ask(b"\x16\x03\x01 garbage\n\n", nowhere()).await;
        assert!(answer.starts_with("HTTP/1.1 400 "), "{answer}");
    }

    #[tokio::test]
    async fn ipv6_only_refuses_ipv4() {
        let listener = match bind("[::]:0".parse().expect("address")).await {
            Ok(listener) => listener,
            Err(error) => {
                eprintln!("SKIPPED: ipv6_only_refuses_ipv4: no IPv6 here: {error}");
                return;
            }
        };
        let port = listener.local_addr().expect("bound").port();
        let (served, refused) = tokio::join!(
            TcpStream::connect(("::1", port)),
            TcpStream::connect(("127.0.0.1", port))
        );
        assert!(served.is_ok(), "{served:?}");
        let refused = refused.expect_err("IPv4 is not served");
        assert_eq!(refused.kind(), std::io::ErrorKind::ConnectionRefused);
    }

    #[tokio::test]
    async fn an_endless_head_is_cut_off() {
        let answer = ask(&vec![b'a'; REQUEST_BYTES_MAX + 1], nowhere()).await;
        assert!(answer.starts_with("HTTP/1.1 400 "), "{answer}");
    }

    proptest::proptest! {
        /// It is read to its end whatever is damaged, and only a head counts.
        #[test]
        fn damaged_heads_are_answered(at in 0_usize..200, value in proptest::num::u8::ANY, cut in 0_usize..200) {
            let mut head = b"HEAD /status HTTP/1.1\r\nHost: db.example\r\nAccept: */*\r\n\r\n".to_vec();
            let at = at % head.len();
            head[at] = value;
            head.truncate(cut);
            let runtime = tokio::runtime::Builder::new_current_thread()
                .build()
                .expect("a runtime");
            let read = runtime.block_on(read_request(&mut &head[..]));
            let is_whole = head.windows(2).any(|two| two == b"\n\n")
                || head.windows(4).any(|four| four == b"\r\n\r\n");
            assert!(is_whole || read.expect("memory can be read").is_none());
        }
    }
}
