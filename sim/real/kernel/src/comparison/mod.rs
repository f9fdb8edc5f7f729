//! Runs C programs on Linux and through both transports, and compares the answers.

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Command;

use rebound_engine::{Duration, Time};
use rustix::io::Errno;

use super::{EmulatedKernel, EmulatedKernelOptions, FileId, KernelOutput, OpenFileTable};
use crate::traced::{
    FilePolicy, MachineLoad, RealDirectories, TracedKernel, TracedKernelOptions, TracedOutput,
};

fn boot_preloaded(program: &Path, directory: &Path, watch_files: bool) -> EmulatedKernel {
    EmulatedKernel::boot(EmulatedKernelOptions {
        program,
        arguments: &[],
        sanitizer_runtime: None,
        directory,
        seed: 0,
        address_salt: 0,
        files: OpenFileTable::new(Ipv4Addr::LOCALHOST, FileId(0)),
        watch_files,
    })
    .unwrap()
}

fn output_when_preloaded(program: &Path, directory: &Path, watch_files: bool) -> String {
    let mut kernel = boot_preloaded(program, directory, watch_files);
    kernel.enable_preemption();

    let mut log = String::new();
    let mut now = Time::ZERO;
    while now != Time::NEVER {
        kernel.run(now, &mut |_| Duration::ZERO).unwrap();
        for output in std::mem::take(&mut kernel.files.output) {
            let files = &mut kernel.files;
            if let KernelOutput::Log(line) = &output {
                log.extend([line, "\n"]);
            } else if let KernelOutput::Connect { socket, to } = output {
                if !files.is_backlog_full(to.port()) && files.deliver_locally(&output).is_none() {
                    files.fail(socket, Errno::CONNREFUSED);
                }
            } else {
                files.deliver_locally(&output);
            }
        }
        now = kernel.next_turn();
    }
    log
}

fn output_when_traced(program: &Path, directory: &Path) -> String {
    let mut kernel = TracedKernel::boot(&TracedKernelOptions {
        program,
        arguments: &[program.into()],
        environment: &[],
        directories: RealDirectories {
            working: directory,
            home: None,
            volume: None,
        },
        container: None,
        file_policy: &FilePolicy {
            is_unlisted: |_| false,
            hidden_from_containers: &[],
            container_files: &[],
        },
        seed: 0,
        load: MachineLoad::Light,
        is_isolated: true,
        memory_limit: 100,
        address: Ipv4Addr::new(192, 0, 2, 1),
        host_name: "probe",
        wall_clock: Duration::ZERO,
        intercepted_programs: &[],
    })
    .unwrap();

    let mut log = Vec::new();
    let mut now = Time::ZERO;
    while now != Time::NEVER {
        for output in kernel.run(now).unwrap() {
            if let TracedOutput::Line { bytes, .. } = output {
                log.extend(bytes);
            }
        }
        now = kernel.next_turn();
    }
    String::from_utf8(log).unwrap()
}

fn compile(source: &str, flags: &str, directory: &Path) -> PathBuf {
    std::fs::write(directory.join("probe.c"), source).unwrap();
    // Rust links through `cc`, so every machine that runs this test has it.
    let built = Command::new("cc")
        .current_dir(directory)
        .args("-Wall -Wextra -Werror -pthread probe.c -o probe".split(' '))
        .args(flags.split(' '))
        .status();
    assert!(built.unwrap().success());
    directory.join("probe")
}

#[test]
fn addresses_are_fixed_however_a_program_is_linked() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let mut linkages = vec!["-rdynamic -fPIE -pie", "-rdynamic -no-pie -zexecstack"];
    // Some distributions have the static C library in a package of its own.
    let archive = Command::new("cc").arg("-print-file-name=libc.a").output();
    if archive.unwrap().stdout.starts_with(b"/") {
        linkages.extend(["-static", "-fPIE -static-pie"]);
    }

    for flags in linkages {
        let program = compile(include_str!("addresses.c"), flags, directory);
        let [first, second] = [
            ("a", 5_000),
            ("a-much-longer-path-to-the-same-file", 90_000),
        ]
        .map(|(name, cache_bytes)| {
            let path = directory.join(name);
            let _ = std::os::unix::fs::symlink(&program, &path);
            std::fs::write(directory.join("cache"), vec![0; cache_bytes]).unwrap();
            let mut outputs = vec![output_when_traced(&path, directory)];
            if !flags.contains("static") {
                outputs.push(output_when_preloaded(&path, directory, false));
            }
            outputs
        });

        assert!(
            first.iter().all(|output| output.ends_with("done\n")),
            "{flags}: {first:?}"
        );
        assert_eq!(first, second, "{flags}");
    }
}

/// The checks take a primary's offset before the writes of a turn, which needs whole iterations.
#[test]
fn a_look_at_a_nested_epoll_instance_does_not_end_the_turn() {
    let directory = tempfile::tempdir().unwrap();
    let program = compile(
        include_str!("nested_epoll.c"),
        "-rdynamic",
        directory.path(),
    );
    let mut kernel = boot_preloaded(&program, directory.path(), false);

    let mut turns = Vec::new();
    let mut now = Time::ZERO;
    while now != Time::NEVER {
        kernel.run(now, &mut |_| Duration::ZERO).unwrap();
        let mut lines = Vec::new();
        for output in kernel.files.output.drain(..) {
            if let KernelOutput::Log(line) = output {
                lines.push(line);
            }
        }
        turns.push(lines.join(" "));
        now = kernel.next_turn();
    }

    turns.retain(|lines| !lines.is_empty());
    assert_eq!(turns, ["woke served"; 3]);
}

#[test]
fn the_simulated_kernel_answers_as_linux_does() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let program = compile(include_str!("probe.c"), "-rdynamic", directory);
    let on_linux = Command::new(&program).current_dir(directory).output();
    let expected = String::from_utf8(on_linux.unwrap().stdout).unwrap();
    assert!(expected.ends_with("done\n"), "{expected}");
    // Calls on files take the journal in one run, and wake the simulator in the other.
    for (transport, found) in [
        (
            "journaled",
            output_when_preloaded(&program, directory, false),
        ),
        ("watched", output_when_preloaded(&program, directory, true)),
        ("traced", output_when_traced(&program, directory)),
    ] {
        let pairs = expected.lines().zip(found.lines());
        let differences: Vec<_> = pairs.filter(|(linux, own)| linux != own).collect();
        assert!(
            found == expected,
            "{transport} ends with {:?}: {differences:#?}",
            found.lines().last()
        );
    }
}

#[test]
#[cfg(target_arch = "aarch64")]
fn an_arm_processor_reveals_neither_real_time_nor_randomness() {
    const EXPECTED: &str = "features 0 0\nsigned 1000\ncounted\nslept 1000\nsignal 11, counter 1\n";
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let program = compile(include_str!("arm.c"), "-rdynamic", directory);

    assert_eq!(output_when_preloaded(&program, directory, false), EXPECTED);
    assert_eq!(output_when_traced(&program, directory), EXPECTED);
}
