//! Runs one C program on the simulated kernel and on Linux, and compares the answers.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Command;

use rebound_engine::{Duration, Time};
use rustix::io::Errno;

use super::{EmulatedKernel, EmulatedKernelOptions, FileId, KernelOutput, OpenFileTable};

/// Connects a machine to itself without delay, and collects its log.
#[derive(Default)]
struct LoopbackNetwork {
    peers: BTreeMap<FileId, FileId>,
    log: String,
}

impl LoopbackNetwork {
    fn carry_output(&mut self, files: &mut OpenFileTable, output: KernelOutput) {
        match output {
            KernelOutput::Log(line) => self.log.extend([&line, "\n"]),
            KernelOutput::Connect { to, .. } if files.is_backlog_full(to.port()) => {}
            KernelOutput::Connect { socket, to } => match files.queue_incoming(to.port(), *to.ip())
            {
                Some(accepted) => {
                    self.peers.extend([(socket, accepted), (accepted, socket)]);
                    files.complete_connect(socket);
                }
                None => files.fail(socket, Errno::CONNREFUSED),
            },
            KernelOutput::Wrote { socket, bytes, .. } => {
                if let Some(peer) = self.peers.get(&socket) {
                    files.receive(*peer, &bytes, None);
                }
            }
            KernelOutput::HalfClosed(socket) => files.end_input(self.peers[&socket]),
            KernelOutput::Reset(socket) => {
                if let Some(peer) = self.peers.remove(&socket) {
                    files.fail(peer, Errno::CONNRESET);
                }
            }
            KernelOutput::Closed(socket) => {
                if let Some(peer) = self.peers.remove(&socket) {
                    files.finish(peer);
                }
            }
            KernelOutput::Listening { .. }
            | KernelOutput::Read { .. }
            | KernelOutput::Received { .. }
            | KernelOutput::Keepalive(..)
            | KernelOutput::DnsQuery { .. }
            | KernelOutput::Renamed
            | KernelOutput::Disk(_)
            | KernelOutput::Exited { .. } => {}
        }
    }
}

fn output_on_simulated_kernel(program: &Path, directory: &Path, watch_files: bool) -> String {
    let mut kernel = EmulatedKernel::boot(EmulatedKernelOptions {
        program,
        arguments: &[],
        sanitizer_runtime: None,
        directory,
        seed: 0,
        files: OpenFileTable::new(Ipv4Addr::LOCALHOST, FileId(0)),
        watch_files,
    })
    .unwrap();
    let (mut network, mut now) = (LoopbackNetwork::default(), Time::ZERO);
    while now != Time::NEVER {
        kernel.run(now, &mut |_| Duration::ZERO).unwrap();
        for output in std::mem::take(&mut kernel.files.output) {
            network.carry_output(&mut kernel.files, output);
        }
        now = kernel.next_turn();
    }
    network.log
}

#[test]
fn the_simulated_kernel_answers_as_linux_does() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    std::fs::write(directory.join("probe.c"), include_str!("probe.c")).unwrap();
    // Rust links through `cc`, so every machine that runs this test has it.
    let built = Command::new("cc")
        .current_dir(directory)
        .args("-Wall -Wextra -Werror -rdynamic probe.c -o probe".split(' '))
        .status();
    assert!(built.unwrap().success());
    let program = directory.join("probe");
    let on_linux = Command::new(&program).current_dir(directory).output();
    let expected = String::from_utf8(on_linux.unwrap().stdout).unwrap();
    assert!(expected.ends_with("done\n"), "{expected}");
    // Calls on files take the journal in one run, and wake the simulator in the other.
    for watch_files in [false, true] {
        let found = output_on_simulated_kernel(&program, directory, watch_files);
        let pairs = expected.lines().zip(found.lines());
        let differences: Vec<_> = pairs.filter(|(linux, own)| linux != own).collect();
        assert!(found == expected, "{differences:#?}\n{found}");
    }
}
