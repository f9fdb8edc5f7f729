//! Loads programs, and replaces the addresses, clock and entropy that Linux gives each new image.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::{self, Read};
use std::os::fd::AsRawFd;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use rebound_preload::arch::ELF_MACHINE;
use rebound_preload::layout::{SHARED_MEMORY, SHARED_MEMORY_BYTES};
use rebound_preload::traced::{Registers, TraceeStatus, VirtualClockImage};
use rustix::fs::{Access, MemfdFlags, access, memfd_create};
use rustix::io::Errno;

use super::filesystem::{LastSymlink, OverlayFileSystem};
use super::threads::TracedThreadState;
use super::timers::KernelTimerId;
use super::tracer::unexpected_stop;
use super::{ProcessChange, TracedKernel, TracedOutput};
use crate::arch::{self, Sysno};
use crate::calls::{CallDisposition, CallResult, Caller};
use crate::error::KernelError;
use crate::loader::{self, AuxiliaryValues};
use crate::memory::{Address, ProcessMemory, words_to_bytes};

const SCRATCH_ADDRESS: u64 = SHARED_MEMORY + VirtualClockImage::BYTES;
/// The address of a system call instruction that a breakpoint follows.
pub(super) const CALL_STUB: Address = SHARED_MEMORY + VirtualClockImage::CALL_STUB;

/// The memory that all processes of a machine map: the vDSO, its clock, and scratch space for the
/// arguments of rewritten calls.
pub(super) struct SharedProgramMemory {
    file: File,
    pub(super) clock: VirtualClockImage,
}

impl SharedProgramMemory {
    pub(super) fn create(wall_offset: u64) -> io::Result<SharedProgramMemory> {
        let file = File::from(memfd_create("rebound-vdso", MemfdFlags::CLOEXEC)?);
        let clock = VirtualClockImage::create(&file, wall_offset)?;
        file.set_len(SHARED_MEMORY_BYTES)?;
        Ok(SharedProgramMemory { file, clock })
    }

    /// Stores a C string, and returns its address. It stays there until the next call.
    pub(super) fn stage_string(&self, text: &[u8]) -> io::Result<u64> {
        self.file
            .write_all_at(&[text, &[0]].concat(), VirtualClockImage::BYTES)?;
        Ok(SCRATCH_ADDRESS)
    }

    /// Returns the address of a `struct iovec` for the first `count` staged bytes.
    pub(super) fn stage_buffer_list(&self, count: usize) -> io::Result<Address> {
        let offset = SHARED_MEMORY_BYTES - size_of::<libc::iovec>() as u64;
        self.file
            .write_all_at(&words_to_bytes(&[SCRATCH_ADDRESS, count as u64]), offset)?;
        Ok(SHARED_MEMORY + offset)
    }

    pub(super) fn staged_bytes(&self, count: usize) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; count];
        self.file
            .read_exact_at(&mut bytes, VirtualClockImage::BYTES)
            .map(|()| bytes)
    }

    /// Stores the path and the argument vector of an `execve`, and returns their addresses.
    fn stage_exec(&self, path: &Path, arguments: &[OsString]) -> io::Result<[u64; 2]> {
        let mut bytes = path.as_os_str().as_bytes().to_vec();
        let mut pointers = Vec::new();
        for argument in arguments {
            bytes.push(0);
            pointers.push(SCRATCH_ADDRESS + bytes.len() as u64);
            bytes.extend(argument.as_bytes());
        }
        bytes.push(0);
        pointers.push(0);

        let vector = SCRATCH_ADDRESS + bytes.len() as u64;
        bytes.extend(words_to_bytes(&pointers));
        Ok([self.stage_string(&bytes)?, vector])
    }
}

/// The ELF file that runs when a program is executed.
pub(super) struct ExecutableImage {
    /// Its path as the program sees it.
    pub(super) path: PathBuf,
    pub(super) real_path: PathBuf,
    /// For a script, the interpreters and the script's own path, which replace the first argument.
    script_arguments: Vec<OsString>,
}

impl ExecutableImage {
    pub(super) fn arguments(&self, given: &[OsString]) -> Vec<OsString> {
        let kept = given.iter().skip(self.script_arguments.len().min(1));
        self.script_arguments.iter().chain(kept).cloned().collect()
    }
}

/// Returns the interpreter of a script, followed by its argument if it has one.
fn parse_shebang(head: &[u8]) -> Option<Vec<OsString>> {
    let line = head
        .strip_prefix(b"#!")?
        .split(|byte| *byte == b'\n')
        .next()?;
    let mut words = line
        .trim_ascii_start()
        .splitn(2, |byte| matches!(byte, b' ' | b'\t'));
    let words = [words.next()?, words.next().unwrap_or_default().trim_ascii()];
    let words = words.into_iter().filter(|word| !word.is_empty());
    Some(
        words
            .map(|word| OsStr::from_bytes(word).to_owned())
            .collect(),
    )
}

/// Follows the `#!` lines from `program`. Linux would pass the script's real path to its interpreter.
pub(super) fn find_image(
    filesystem: &OverlayFileSystem,
    directory: &Path,
    program: &Path,
) -> io::Result<ExecutableImage> {
    const MAX_INTERPRETERS: usize = 4;
    let mut command = vec![program.as_os_str().to_owned()];
    for depth in 0..=MAX_INTERPRETERS {
        let file = filesystem.resolve(&directory.join(&command[0]), LastSymlink::Follow)?;
        if !file.metadata()?.is_file() {
            return Err(Errno::ACCESS.into());
        }
        access(&file.real_path, Access::EXEC_OK)?;
        filesystem.on_opened(&file);

        let mut head = Vec::new();
        File::open(&file.real_path)?
            .take(256)
            .read_to_end(&mut head)?;
        // Linux may hand a program for another architecture to an emulator, such as Rosetta.
        let is_native = head.get(18..20) == Some(&ELF_MACHINE.to_le_bytes());
        if head.starts_with(b"\x7fELF\x02") && is_native {
            let script_arguments = if depth == 0 { Vec::new() } else { command };
            return Ok(ExecutableImage {
                path: file.path,
                real_path: file.real_path,
                script_arguments,
            });
        }

        let interpreter = parse_shebang(&head).filter(|words| !words.is_empty());
        command.splice(..0, interpreter.ok_or(Errno::NOEXEC)?);
    }
    Err(Errno::LOOP.into())
}

/// Reads a null-terminated array of pointers.
fn read_pointers(memory: &ProcessMemory, address: u64) -> io::Result<Vec<u64>> {
    (address..)
        .step_by(8)
        .map(|entry| memory.read_words(entry).map(|[pointer]| pointer))
        .take_while(|pointer| !matches!(pointer, Ok(0)))
        .collect()
}

impl TracedKernel {
    /// Serves `execve`. An intercepted program is only reported, and its caller is suspended. Any
    /// other is executed by Linux and then moved to fixed addresses.
    pub(super) fn execve(
        &mut self,
        path: Address,
        arguments: Address,
        environment: Address,
    ) -> CallResult {
        let memory = self.memory();
        let pid = self.current_pid;
        let read = |address| memory.read_string(address).map(OsString::from_vec);
        let arguments: Vec<OsString> = read_pointers(memory, arguments)?
            .into_iter()
            .map(read)
            .collect::<io::Result<_>>()?;
        let program = self.substitute_own_executable(read(path)?.into());

        if self
            .intercepted_programs
            .iter()
            .any(|name| program.ends_with(name))
        {
            let arguments = arguments.iter().map(|text| text.display().to_string());
            self.output
                .push(TracedOutput::InterceptedExec(arguments.collect()));
            self.release_vfork_parent(pid);
            self.thread().state = TracedThreadState::SuspendedFor(pid);
            return Ok(CallDisposition::Reschedule);
        }

        // A server's executable may be replaced by another build. `role` says what the image is.
        let (chosen, role) = self.choose_image(&program);
        let image = find_image(&self.filesystem, &self.process().working_directory, &chosen)?;
        let [path, staged] = self
            .shared
            .stage_exec(&image.real_path, &image.arguments(&arguments))?;
        let status = self.start_on_linux(Sysno::execve, [path, staged, environment])?;
        if status != TraceeStatus::Executed {
            return self.result_from_linux(status).map(CallDisposition::Return);
        }

        self.output.push(TracedOutput::Process(
            pid,
            ProcessChange::Executed(arguments),
        ));
        self.discard_old_image()?;
        self.assign_role(role, &image.real_path);
        self.track_exec(program.file_name().unwrap_or_default());
        self.prepare_image(&program, image.path)?;
        Ok(CallDisposition::Reschedule)
    }

    /// Drops the state that does not survive a successful `execve`.
    fn discard_old_image(&mut self) -> Result<(), KernelError> {
        let pid = self.current_pid;
        let leader = self.process().leader;
        self.tracer.continue_call(leader)?;

        // The calling thread becomes the process's only one, and takes over the leader's ID.
        let mut thread = self
            .threads
            .remove(&self.current_tid)
            .expect("the caller is alive");
        thread.tracee = leader;
        thread.clear_child_tid = 0;
        self.current_tid = pid;
        self.threads.retain(|_, other| other.pid != pid);
        self.threads.insert(pid, thread);

        self.futex_waiters.retain(|waiter| waiter.pid != pid);
        self.timers
            .retain(|id, _| !id.belongs_to(pid) || *id == KernelTimerId::Alarm(pid));
        self.process_mut().memory = ProcessMemory::open(leader.real_id())?;
        self.process_mut().signal_actions.reset_handlers();
        self.forget_closed_descriptors();
        self.release_vfork_parent(pid);
        Ok(())
    }

    /// Moves an image that has not run yet to fixed addresses, and hides the processor's time and
    /// randomness.
    pub(super) fn prepare_image(
        &mut self,
        program: &Path,
        executable: PathBuf,
    ) -> Result<(), KernelError> {
        let tracee = self.thread().tracee;
        let mut registers = tracee.registers()?;
        self.map_shared_memory(registers)?;
        // The loader may unmap the entry point.
        registers.instruction_pointer = CALL_STUB;

        if arch::EXEC_ENDS_COUNTER_TRAP {
            let trap = [libc::PR_SET_TSC as u64, libc::PR_TSC_SIGSEGV as u64];
            loader::require_success(Sysno::prctl, self.inject(registers, Sysno::prctl, trap)?)?;
        }
        if let Some((call, arguments)) = arch::HIDE_RANDOM_INSTRUCTIONS {
            self.exposes_rdrand |= self.inject(registers, call, arguments)? < 0;
        }

        let values = AuxiliaryValues {
            program: program.as_os_str().as_bytes(),
            random_bytes: &self.entropy().next_bytes(16),
            // The shared memory has the vDSO that reads the virtual clock.
            vdso: Some(SHARED_MEMORY),
        };
        let entry = loader::reload(
            tracee.real_id(),
            &values,
            self.address_salt(),
            self.process().limits.stack_bytes(),
            &mut |number, arguments| self.inject(registers, number, arguments),
        )?;
        registers.instruction_pointer = entry.instruction;
        registers.stack_pointer = entry.stack;
        tracee.set_registers(&registers)?;

        let process = self.process_mut();
        process.executable = executable;
        process.library_offset = 0;
        process.allocation_offset = 0;
        self.watch_image(entry.program_entry)
    }

    /// Maps the shared memory through instructions that overwrite the entry point, which never runs.
    fn map_shared_memory(&mut self, entry: Registers) -> Result<(), KernelError> {
        const ALL_ACCESS: u64 = (libc::PROT_READ | libc::PROT_WRITE | libc::PROT_EXEC) as u64;
        const SHARED_FIXED: u64 = (libc::MAP_SHARED | libc::MAP_FIXED_NOREPLACE) as u64;
        let path = format!(
            "/proc/{}/fd/{}\0",
            std::process::id(),
            self.shared.file.as_raw_fd()
        );
        // The loader builds a new stack, and does not read the vectors of this one.
        let path_address = entry.stack_pointer;
        self.memory().write(path_address, path.as_bytes())?;
        self.memory().write(
            entry.instruction_pointer,
            &VirtualClockImage::call_stub_code(),
        )?;
        let mut call = |number: Sysno, arguments: [u64; 5]| {
            loader::require_success(number, self.inject(entry, number, arguments)?)
        };
        let fd = call(
            Sysno::openat,
            [
                libc::AT_FDCWD as u64,
                path_address,
                libc::O_RDWR as u64,
                0,
                0,
            ],
        )?;
        call(
            Sysno::mmap,
            [
                SHARED_MEMORY,
                SHARED_MEMORY_BYTES,
                ALL_ACCESS,
                SHARED_FIXED,
                fd,
            ],
        )?;
        call(Sysno::close, [fd, 0, 0, 0, 0]).map(drop)
    }

    /// Makes a call through the copy of [`CALL_STUB`] that `entry` points to.
    fn inject<const N: usize>(
        &mut self,
        entry: Registers,
        number: Sysno,
        arguments: [u64; N],
    ) -> Result<i64, KernelError> {
        let tracee = self.thread().tracee;
        tracee.set_registers(&entry.with_call(arch::number_of(number), arguments))?;
        let mut status = TraceeStatus::CallEntry;
        while status == TraceeStatus::CallEntry {
            status = self.tracer.resume(tracee, 0)?;
        }
        if status != TraceeStatus::Signal(libc::SIGTRAP) {
            return Err(unexpected_stop(status));
        }
        Ok(tracee.registers()?.result())
    }
}
