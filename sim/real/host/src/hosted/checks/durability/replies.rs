//! Pairs the requests and replies of one connection, to find the replies that promise durability.

use std::collections::VecDeque;

use rebound_engine::Time;

use crate::reply::Resp;
use crate::resp::RespDecoder;

/// Commands that change the data whenever they succeed, and must therefore reach the AOF. Any
/// other write can succeed without an effect.
const CERTAIN_WRITES: [&str; 12] = [
    "SET", "SETEX", "MSET", "APPEND", "INCR", "INCRBY", "DECR", "DECRBY", "LPUSH", "RPUSH", "HSET",
    "HINCRBY",
];

/// Commands after which a connection no longer gets exactly one RESP2 reply for each request.
const UNPAIRED: [&str; 7] = [
    "SUBSCRIBE",
    "PSUBSCRIBE",
    "SSUBSCRIBE",
    "MONITOR",
    "REPLCONF",
    "PSYNC",
    "SYNC",
];

/// The moment at which a request reached the server's socket.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) struct RequestArrival {
    pub(super) at: Time,
    /// The number of writes to files that the server had made.
    pub(super) file_writes: u64,
}

#[derive(Copy, Clone, Debug)]
enum AwaitedReply {
    Write(&'static str),
    Exec,
    Discard,
    WaitAof,
    Other,
}

/// A reply that says something about the disk.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum DurabilityClaim {
    /// The command with this name has changed the data.
    Written(&'static str, RequestArrival),
    /// `WAITAOF` has counted the server itself and this many replicas for the write that arrived
    /// at `write`.
    Synced {
        write: Time,
        locally: bool,
        replicas: usize,
    },
}

/// The state of one connection to a server.
#[derive(Debug, Default)]
pub(super) struct ReplyPairing {
    requests: RespDecoder,
    replies: RespDecoder,
    awaited: VecDeque<(AwaitedReply, RequestArrival)>,
    /// The commands of the open transaction.
    queued: Vec<AwaitedReply>,
    /// The arrival of the last write that has been acknowledged.
    last_write: Option<Time>,
    /// True if requests and replies can no longer be paired.
    is_lost: bool,
}

/// Returns the meaning of a request's reply, or `None` if the request ends the pairing.
fn classify(request: &Resp) -> Option<AwaitedReply> {
    let words = request.items()?;
    let is = |index: usize, name: &str| matches!(words.get(index), Some(Resp::Bulk(word)) if word.eq_ignore_ascii_case(name.as_bytes()));
    if UNPAIRED.iter().any(|name| is(0, name)) || (is(0, "CLIENT") && is(1, "REPLY")) {
        return None;
    }
    Some(match CERTAIN_WRITES.iter().find(|name| is(0, name)) {
        // Its options can make `SET` do nothing.
        Some(&"SET") if words.len() != 3 => AwaitedReply::Other,
        Some(name) => AwaitedReply::Write(name),
        None if is(0, "EXEC") => AwaitedReply::Exec,
        None if is(0, "DISCARD") || is(0, "RESET") => AwaitedReply::Discard,
        None if is(0, "WAITAOF") => AwaitedReply::WaitAof,
        None => AwaitedReply::Other,
    })
}

/// Returns the applied and the synced offset of each `REPLCONF ACK … FACK …` in a replica's output.
pub(super) fn acknowledged_offsets(bytes: &[u8]) -> Vec<[u64; 2]> {
    if bytes.get(2..16) != Some(b"\r\n$8\r\nREPLCONF") {
        return Vec::new();
    }
    let text = String::from_utf8_lossy(bytes);
    let offsets = |lines: &[&str]| match lines {
        [applied, _, "FACK", _, synced] => Some([applied.parse().ok()?, synced.parse().ok()?]),
        _ => None,
    };
    let lines: Vec<&str> = text.lines().collect();
    lines.windows(5).filter_map(offsets).collect()
}

impl ReplyPairing {
    fn give_up(&mut self) {
        *self = ReplyPairing::default();
        self.is_lost = true;
    }

    /// Handles bytes that have reached the server.
    pub(super) fn on_bytes_received(&mut self, bytes: &[u8], arrival: RequestArrival) {
        if self.is_lost {
            return;
        }
        self.requests.push(bytes);
        while let Some(request) = self.requests.next_frame().transpose() {
            match request.ok().as_ref().and_then(classify) {
                Some(awaited) => self.awaited.push_back((awaited, arrival)),
                None => return self.give_up(),
            }
        }
    }

    /// Handles bytes that the server has sent, and returns the claims that they complete.
    pub(super) fn on_bytes_sent(&mut self, bytes: &[u8]) -> Vec<DurabilityClaim> {
        let mut claims = Vec::new();
        if !self.is_lost {
            self.replies.push(bytes);
        }
        while let Some(reply) = self.replies.next_frame().transpose() {
            match (reply, self.awaited.pop_front()) {
                (Ok(reply), Some((awaited, arrival))) => {
                    claims.extend(self.durability_claim(awaited, arrival, &reply));
                }
                (Err(_), _) | (_, None) => self.give_up(),
            }
        }
        claims
    }

    /// Returns what `reply` promises: that a write has been done, or that it has been synced. The
    /// writes of a transaction count with the reply to `EXEC`.
    fn durability_claim(
        &mut self,
        awaited: AwaitedReply,
        arrival: RequestArrival,
        reply: &Resp,
    ) -> Option<DurabilityClaim> {
        if matches!(reply, Resp::Simple(status) if status == "QUEUED") {
            self.queued.push(awaited);
            return None;
        }

        let succeeded_write = |(awaited, reply): (AwaitedReply, &Resp)| {
            let AwaitedReply::Write(name) = awaited else {
                return None;
            };
            matches!(reply, Resp::Simple(_) | Resp::Int(_)).then_some(name)
        };
        let name = match awaited {
            AwaitedReply::Write(_) => succeeded_write((awaited, reply))?,
            AwaitedReply::Exec => {
                let mut results = self.queued.drain(..).zip(reply.items().unwrap_or_default());
                results.find_map(succeeded_write).map(|_| "EXEC")?
            }
            AwaitedReply::Discard => {
                self.queued.clear();
                return None;
            }
            AwaitedReply::WaitAof => {
                let [Resp::Int(local), Resp::Int(replicas)] = reply.items()? else {
                    return None;
                };
                return Some(DurabilityClaim::Synced {
                    write: self.last_write?,
                    locally: *local > 0,
                    replicas: usize::try_from(*replicas).ok()?,
                });
            }
            AwaitedReply::Other => return None,
        };

        self.last_write = Some(arrival.at);
        Some(DurabilityClaim::Written(name, arrival))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::resp::encode;

    const ARRIVAL: RequestArrival = RequestArrival {
        at: Time(5),
        file_writes: 0,
    };

    fn claims(requests: &[&str], replies: &str) -> Vec<DurabilityClaim> {
        let mut pairing = ReplyPairing::default();
        for request in requests {
            pairing.on_bytes_received(&encode(&request.split(' ').collect::<Vec<_>>()), ARRIVAL);
        }
        pairing.on_bytes_sent(replies.as_bytes())
    }

    #[test]
    fn only_a_write_that_must_have_changed_the_data_is_a_claim() {
        let requests = ["GET k", "SET k v NX", "DEL k", "INCR k", "incr k"];
        assert_eq!(
            claims(&requests, "$-1\r\n+OK\r\n:0\r\n-READONLY\r\n:1\r\n"),
            [DurabilityClaim::Written("INCR", ARRIVAL)]
        );
        assert_eq!(claims(&["SUBSCRIBE c", "SET k v"], ":1\r\n+OK\r\n"), []);
    }

    #[test]
    fn waitaof_covers_the_last_write_even_of_a_transaction() {
        let requests = ["WAITAOF 1 0 0", "MULTI", "SET k v", "EXEC", "WAITAOF 1 2 0"];
        let replies = "*2\r\n:1\r\n:0\r\n+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n*2\r\n:1\r\n:2\r\n";
        let synced = DurabilityClaim::Synced {
            write: ARRIVAL.at,
            locally: true,
            replicas: 2,
        };
        assert_eq!(
            claims(&requests, replies),
            [DurabilityClaim::Written("EXEC", ARRIVAL), synced]
        );
    }
}
