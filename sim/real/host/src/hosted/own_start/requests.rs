//! The requests of an operator on a process's machine, and of a client on another.

use std::io;
use std::net::SocketAddrV4;

use rebound_engine::Duration;
use rebound_sim::real::ServerError;
use rebound_sim::real::own_start::ACCOUNT;
use rebound_sim::scenario::truncate;

use super::halt::Halt;
use super::network::Network;
use crate::reply::Resp;
use crate::resp::{RespDecoder, encode};

const TIMEOUT: Duration = Duration::secs(2);
const MAX_QUOTED_CHARACTERS: usize = 120;

impl Network<'_> {
    /// Asks a process on its own machine. An error reply is a symptom.
    pub(super) fn ask(&mut self, process: usize, words: &[&str]) -> Result<Resp, Halt> {
        if self.connect_locally(process).is_err() {
            let symptom = format!("{} does not listen.", self.name(process));
            return Err(Halt::seen_by(process, symptom));
        }
        self.exchange(process, words)
    }

    /// Like [`Self::ask`], for a reply that is a text.
    pub(super) fn ask_text(&mut self, process: usize, words: &[&str]) -> Result<String, Halt> {
        Ok(self.ask(process, words)?.text().unwrap_or_default())
    }

    /// Asks as a client that `source` has sent to `host`. Returns the process there, and its reply.
    pub(super) fn ask_at(
        &mut self,
        source: &str,
        (host, port): (&str, u16),
        words: &[&str],
    ) -> Result<(usize, Resp), Halt> {
        let fails =
            |why: String| Halt::unwell(format!("{source} gives a client {host}:{port}, {why}."));

        let ip = self.resolve(host);
        let ip = ip.ok_or_else(|| fails("which is no address".to_owned()))?;
        let process = self
            .connect_client(SocketAddrV4::new(ip, port))
            .map_err(|error| {
                fails(format!(
                    "where it gets \"{}\"",
                    io::Error::from(error).kind()
                ))
            })?;
        Ok((process, self.exchange(process, words)?))
    }

    /// Logs in on the client's connection, and returns the reply to one request.
    fn exchange(&mut self, process: usize, words: &[&str]) -> Result<Resp, Halt> {
        for request in [&["AUTH", ACCOUNT, ACCOUNT], words] {
            let renamed = &self.processes[process].own.renamed_commands;
            let mut request = request.to_vec();
            if let Some(name) = renamed.get(request[0]) {
                request[0] = name;
            }
            self.send_from_client(encode(&request));
        }

        let name = self.name(process);
        let command = words[..words.len().min(2)].join(" ");
        let deadline = self.now + TIMEOUT;
        let mut decoder = RespDecoder::default();
        let mut is_logged_in = false;
        while self.advance(deadline)?
            && let Some(bytes) = self.receive_at_client()
        {
            decoder.push(&bytes);
            while let Some(reply) = decoder.next_frame().map_err(ServerError::new)? {
                if let Resp::Error(text) = reply {
                    let text = truncate(&text, MAX_QUOTED_CHARACTERS);
                    let symptom = format!("{name} answers {command} with \"{text}\".");
                    return Err(Halt::unwell(symptom));
                }
                if is_logged_in {
                    return Ok(reply);
                }
                is_logged_in = true;
            }
        }

        let symptom = format!("{name} does not answer {command}.");
        Err(Halt::seen_by(process, symptom))
    }
}
