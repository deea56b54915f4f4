//! A message through RabbitMQ. The library only encodes the frames: a client library would keep threads, and reconnect by itself.

use amq_protocol::frame::{AMQPContentHeader, AMQPFrame, ProtocolVersion, gen_frame, parse_frame};
use amq_protocol::protocol::{AMQPClass, basic, channel, confirm, connection, exchange, queue};
use amq_protocol::types::{AMQPValue, FieldTable};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::settings::{Queue, Target};
use crate::stream::{self, Stream};
use crate::{ACCOUNT, Failure, Result};

const CHANNEL: u16 = 1;
const FRAME_BYTES_MAX: u32 = 128 << 10;
const ACCESS_REFUSED: u16 = 403;
/// The queue of a host that has left the site disappears after a day.
const UNUSED_MS: i32 = 86_400_000;

/// A method of a class, with the fields that differ from the defaults.
macro_rules! method {
    ($class:ident, $module:ident::$name:ident { $($field:ident: $value:expr),* }) => {{
        #[allow(clippy::needless_update, reason = "some calls name all fields")]
        let method = $module::$name { $($field: $value,)* ..Default::default() };
        AMQPClass::$class($module::AMQPMethod::$name(method))
    }};
}

fn table<const N: usize>(fields: [(&str, AMQPValue); N]) -> FieldTable {
    let mut table = FieldTable::default();
    for (name, value) in fields {
        table.insert(name.into(), value);
    }
    table
}

struct Session {
    stream: Box<dyn Stream>,
    received: Vec<u8>,
}

pub async fn round_trip(target: &Target, password: &str, queue: &Queue) -> Result {
    let mut session = Session {
        stream: stream::connect(target).await?,
        received: Vec::new(),
    };
    session.log_in(password, &queue.vhost).await?;
    session.declare(queue).await?;
    let body = crate::nonce().into_bytes();
    session.publish(&queue.queue, &body).await?;
    session.consume(&queue.queue, &body).await?;
    session
        .call(
            0,
            method!(Connection, connection::Close { reply_code: 200 }),
        )
        .await?;
    let _ = session.stream.shutdown().await;
    Ok(())
}

impl Session {
    async fn send(&mut self, frame: AMQPFrame) -> Result {
        let bytes = gen_frame(&frame)(Vec::new().into())?.into_inner().0;
        self.stream.write_all(&bytes).await?;
        Ok(self.stream.flush().await?)
    }

    async fn frame(&mut self) -> Result<AMQPFrame> {
        loop {
            match parse_frame(&self.received[..]) {
                Ok((rest, frame)) => {
                    self.received = rest.to_vec();
                    return Ok(frame);
                }
                Err(error)
                    if error.is_incomplete() && self.received.len() <= FRAME_BYTES_MAX as usize => {
                }
                Err(_) => return Err(Failure::Fails("the answer is not AMQP".to_owned())),
            }
            if self.stream.read_buf(&mut self.received).await? == 0 {
                return Err(Failure::Fails("the connection was closed".to_owned()));
            }
        }
    }

    /// The next method, unless it is a refusal.
    async fn answer(&mut self) -> Result<AMQPClass> {
        let (code, text) = loop {
            let AMQPFrame::Method(_, method) = self.frame().await? else {
                continue;
            };
            match method {
                AMQPClass::Connection(connection::AMQPMethod::Close(it)) => {
                    break (it.reply_code, it.reply_text);
                }
                AMQPClass::Channel(channel::AMQPMethod::Close(it)) => {
                    break (it.reply_code, it.reply_text);
                }
                AMQPClass::Connection(connection::AMQPMethod::Blocked(it)) => {
                    return Err(Failure::Blocked(format!(
                        "publishers are blocked: a broker is {}",
                        it.reason
                    )));
                }
                other => return Ok(other),
            }
        };
        Err(match code {
            ACCESS_REFUSED => Failure::Rejected(text.to_string()),
            _ => Failure::Fails(text.to_string()),
        })
    }

    async fn call(&mut self, channel: u16, method: AMQPClass) -> Result<AMQPClass> {
        self.send(AMQPFrame::Method(channel, method)).await?;
        self.answer().await
    }

    async fn log_in(&mut self, password: &str, vhost: &str) -> Result {
        self.send(AMQPFrame::ProtocolHeader(ProtocolVersion::amqp_0_9_1()))
            .await?;
        self.answer().await?;
        let capabilities = ["connection.blocked", "authentication_failure_close"]
            .map(|it| (it, AMQPValue::Boolean(true)));
        let start = method!(
            Connection,
            connection::StartOk {
                client_properties: table([(
                    "capabilities",
                    AMQPValue::FieldTable(table(capabilities))
                )]),
                mechanism: "PLAIN".into(),
                response: format!("\0{ACCOUNT}\0{password}").into(),
                locale: "en_US".into()
            }
        );
        self.call(0, start).await?;
        // A broker does not read a blocked connection. It notices its end only when it sends a heartbeat.
        let tune = method!(
            Connection,
            connection::TuneOk {
                channel_max: CHANNEL,
                frame_max: FRAME_BYTES_MAX,
                heartbeat: 10
            }
        );
        self.send(AMQPFrame::Method(0, tune)).await?;
        self.call(
            0,
            method!(
                Connection,
                connection::Open {
                    virtual_host: vhost.into()
                }
            ),
        )
        .await?;
        self.call(CHANNEL, method!(Channel, channel::Open {}))
            .await
            .map(drop)
    }

    /// With an exchange of its own, the account needs no right to the default exchange, which reaches every queue.
    async fn declare(&mut self, own: &Queue) -> Result {
        let (name, kind) = (
            own.queue.as_str(),
            if own.is_quorum { "quorum" } else { "classic" },
        );
        let arguments = table([
            ("x-queue-type", AMQPValue::LongString(kind.into())),
            ("x-max-length", AMQPValue::LongInt(10)),
            ("x-expires", AMQPValue::LongInt(UNUSED_MS)),
        ]);
        for method in [
            method!(
                Exchange,
                exchange::Declare {
                    exchange: ACCOUNT.into(),
                    kind: "direct".into(),
                    durable: true
                }
            ),
            method!(
                Queue,
                queue::Declare {
                    queue: name.into(),
                    durable: true,
                    arguments: arguments
                }
            ),
            method!(
                Queue,
                queue::Bind {
                    queue: name.into(),
                    exchange: ACCOUNT.into(),
                    routing_key: name.into()
                }
            ),
            method!(Confirm, confirm::Select {}),
        ] {
            self.call(CHANNEL, method).await?;
        }
        Ok(())
    }

    async fn publish(&mut self, queue: &str, body: &[u8]) -> Result {
        let publish = method!(
            Basic,
            basic::Publish {
                exchange: ACCOUNT.into(),
                routing_key: queue.into()
            }
        );
        let header = AMQPContentHeader {
            class_id: publish.get_amqp_class_id(),
            body_size: body.len() as u64,
            properties: basic::AMQPProperties::default().with_delivery_mode(2),
        };
        self.send(AMQPFrame::Method(CHANNEL, publish)).await?;
        self.send(AMQPFrame::Header(CHANNEL, header)).await?;
        self.send(AMQPFrame::Body(CHANNEL, body.to_vec())).await?;
        match self.answer().await? {
            AMQPClass::Basic(basic::AMQPMethod::Ack(_)) => Ok(()),
            _ => Err(Failure::Fails("the message was not confirmed".to_owned())),
        }
    }

    /// Subscribes, as services do. A subscriber is served by its own broker's replica, and `basic.get` by the queue's leader.
    async fn consume(&mut self, queue: &str, body: &[u8]) -> Result {
        // If this connection is lost, its subscription has no credit left with which to take a later probe's message.
        self.call(CHANNEL, method!(Basic, basic::Qos { prefetch_count: 1 }))
            .await?;
        let subscribe = method!(
            Basic,
            basic::Consume {
                queue: queue.into(),
                consumer_tag: ACCOUNT.into()
            }
        );
        self.call(CHANNEL, subscribe).await?;
        // Earlier probes may have left their messages.
        while self.delivery().await? != body {
            self.acknowledge().await?;
        }
        let cancel = method!(
            Basic,
            basic::Cancel {
                consumer_tag: ACCOUNT.into()
            }
        );
        self.call(CHANNEL, cancel).await?;
        self.acknowledge().await
    }

    async fn delivery(&mut self) -> Result<Vec<u8>> {
        self.answer().await?;
        loop {
            if let AMQPFrame::Body(_, body) = self.frame().await? {
                return Ok(body);
            }
        }
    }

    /// Acknowledges all messages that were delivered.
    async fn acknowledge(&mut self) -> Result {
        let all = method!(Basic, basic::Ack { multiple: true });
        self.send(AMQPFrame::Method(CHANNEL, all)).await
    }
}
