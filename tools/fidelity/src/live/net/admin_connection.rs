//! An unproxied connection to a real server, for status polling and admin commands.

use std::net::Ipv4Addr;

use rebound_host::reply::Resp;
use rebound_host::resp::{RespDecoder, encode};
use tokio::net::TcpStream;

use super::relay::{read, write_all};

pub struct LiveAdminConnection {
    stream: TcpStream,
    decoder: RespDecoder,
}

impl LiveAdminConnection {
    /// Connects to `port` on loopback.
    pub async fn open(port: u16) -> std::io::Result<LiveAdminConnection> {
        let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await?;
        stream.set_nodelay(true)?;
        Ok(LiveAdminConnection {
            stream,
            decoder: RespDecoder::default(),
        })
    }

    /// Sends commands as one pipeline, without waiting for replies.
    pub(crate) async fn send(&self, commands: &[Vec<String>]) -> std::io::Result<()> {
        let bytes: Vec<u8> = commands.iter().flat_map(|words| encode(words)).collect();
        write_all(&self.stream, &bytes).await
    }

    /// Waits for the next reply. This is cancellation safe.
    ///
    /// # Errors
    /// Fails if the connection closes or the data is not valid RESP.
    pub(crate) async fn read_reply(&mut self) -> std::io::Result<Resp> {
        let mut buffer = [0; 16 * 1024];
        loop {
            let reply = self.decoder.next_frame();
            let reply =
                reply.map_err(|why| std::io::Error::new(std::io::ErrorKind::InvalidData, why))?;
            if let Some(reply) = reply {
                return Ok(reply);
            }
            let length = read(&self.stream, &mut buffer).await?;
            if length == 0 {
                return Err(std::io::ErrorKind::UnexpectedEof.into());
            }
            self.decoder.push(&buffer[..length]);
        }
    }

    /// Sends one command, whose words are separated by spaces, and waits for the reply.
    pub async fn request(&mut self, text: &str) -> std::io::Result<Resp> {
        let words: Vec<String> = text.split(' ').map(str::to_owned).collect();
        self.send(&[words]).await?;
        self.read_reply().await
    }

    /// Like [`LiveAdminConnection::request`], and returns the text of the reply if it is a bulk string.
    pub(crate) async fn request_text(&mut self, text: &str) -> std::io::Result<Option<String>> {
        let Resp::Bulk(bytes) = self.request(text).await? else {
            return Ok(None);
        };
        Ok(Some(String::from_utf8_lossy(&bytes).into_owned()))
    }

    pub(crate) fn local_port(&self) -> u16 {
        self.stream.local_addr().map_or(0, |address| address.port())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    /// The server replies only after it has received all three commands.
    #[tokio::test]
    async fn commands_are_sent_without_waiting() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await;
        let listener = listener.expect("a port");
        let port = listener.local_addr().expect("an address").port();
        let server = async {
            let (stream, _) = listener.accept().await.expect("a connection");
            let (mut decoder, mut buffer, mut asked) = (RespDecoder::default(), [0; 512], 0);
            while asked < 3 {
                let length = read(&stream, &mut buffer).await.expect("bytes");
                decoder.push(&buffer[..length]);
                while let Some(_request) = decoder.next_frame().expect("RESP") {
                    asked += 1;
                }
            }
            let replies = b"+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n";
            write_all(&stream, replies).await.expect("a reader");
        };
        let client = async {
            let mut conn = LiveAdminConnection::open(port).await.expect("a connection");
            let commands = ["MULTI", "FAILOVER", "EXEC"].map(|word| vec![word.to_owned()]);
            conn.send(&commands).await.expect("a server");
            let mut replies = Vec::new();
            for _ in commands {
                replies.push(conn.read_reply().await.expect("a reply").json().to_string());
            }
            replies
        };
        let ((), replies) = tokio::join!(server, client);
        assert_eq!(replies, [r#""+OK""#, r#""+QUEUED""#, r#"["+OK"]"#]);
    }
}
