//! Loads a program at fixed addresses, in a process in which Linux has just loaded it at random ones.
//!
//! Docker's default profile forbids `personality(ADDR_NO_RANDOMIZE)`, so this module does the work
//! of `execve` again, following [`rebound_preload::layout`]. The real `execve` still comes first: it
//! checks the file, and sets `/proc/self/exe` and the name of the process.

mod elf;
mod stack;

use std::fs::{self, File};
use std::io;
use std::ops::Range;

use rebound_preload::layout::{
    ALLOCATION_AREA, CEILING, EXECUTABLE, HEADROOM_BYTES, INTERPRETER, SHARED_MEMORY,
    SHARED_MEMORY_BYTES, STACK_BYTES, USER_SPACE_END,
};

use self::elf::{ElfImage, ElfSegment};
use self::stack::InitialStack;
use crate::arch::{self, Sysno};
use crate::error::{KernelError, MissingPrerequisite};
use crate::memory::{Address, ProcessMemory, words_to_bytes};
use crate::procfs;

const PAGE: u64 = 4_096;
/// The size of an unlimited stack.
const MAX_STACK_BYTES: u64 = 256 << 20;
/// Holds the paths and structures that calls point to, while the stack is not in use.
const SCRATCH: Address = CEILING - STACK_BYTES;
const READ_WRITE: i32 = libc::PROT_READ | libc::PROT_WRITE;

/// Makes the process execute a real system call, and returns its result or a negated `errno`.
///
/// The code and the data that do this must be above [`CEILING`] or in [`SHARED_MEMORY`].
pub(crate) type RemoteCall<'a> = &'a mut dyn FnMut(Sysno, [u64; 6]) -> Result<i64, KernelError>;

/// The values that replace those of Linux in the auxiliary vector.
pub(crate) struct AuxiliaryValues<'a> {
    /// The path by which the program was executed.
    pub(crate) program: &'a [u8],
    pub(crate) random_bytes: &'a [u8],
    /// Without a vDSO, the C library reads the clock through system calls.
    pub(crate) vdso: Option<Address>,
}

/// The registers with which a loaded program starts.
pub(crate) struct EntryRegisters {
    pub(crate) instruction: Address,
    pub(crate) stack: Address,
    /// The entry point of the executable, to which its interpreter jumps.
    pub(crate) program_entry: Address,
}

/// Loads the executable of a process again. The process must have only one thread.
///
/// Each `salt` gives other addresses. `stack_limit` is the soft limit that the process has set.
pub(crate) fn reload(
    real_pid: i32,
    values: &AuxiliaryValues<'_>,
    salt: u64,
    stack_limit: u64,
    remote_call: RemoteCall<'_>,
) -> Result<EntryRegisters, KernelError> {
    if let Some((call, arguments)) = arch::DISABLE_POINTER_KEYS {
        // Linux refuses the call if the processor has no such keys.
        remote_call(call, arguments)?;
    }

    let memory = ProcessMemory::open(real_pid).map_err(KernelError::Inspection)?;
    let mut loader = ProgramLoader {
        real_pid,
        memory,
        has_address_limit: procfs::has_address_limit(real_pid),
        remote_call,
    };
    loader.clear_address_space()?;

    let stack_bytes = stack_limit
        .clamp(STACK_BYTES, MAX_STACK_BYTES)
        .next_multiple_of(PAGE);
    let stack_start = CEILING - stack_bytes;
    loader.map_zeros(
        stack_start..CEILING,
        READ_WRITE,
        libc::MAP_GROWSDOWN | libc::MAP_STACK,
    )?;

    // Whole huge pages keep the alignment of every segment.
    let shift = salt % 1_024 * (2 << 20);
    if shift > 0 {
        // Linux then places all allocations below the gap under the stack.
        loader.reserve(ALLOCATION_AREA.range())?;
        loader.reserve(stack_start - shift..stack_start)?;
    }

    let executable = loader.map_image(b"/proc/self/exe\0", EXECUTABLE + shift)?;
    let interpreter = (executable.interpreter.as_ref())
        .map(|path| loader.map_image(path, INTERPRETER))
        .transpose()?;
    if executable.needs_executable_stack {
        let protection = (READ_WRITE | libc::PROT_EXEC) as u64;
        loader.call(Sysno::mprotect, &[stack_start, stack_bytes, protection])?;
    }

    let stack = InitialStack::build(real_pid, &executable, interpreter.as_ref(), values)
        .map_err(KernelError::Inspection)?;
    loader.write(stack.pointer, &stack.vectors)?;
    loader.write(stack.arguments.start, &stack.strings)?;
    loader.register_layout(&executable, &stack)?;

    let program_entry = executable.entry;
    Ok(EntryRegisters {
        instruction: interpreter.unwrap_or(executable).entry,
        stack: stack.pointer,
        program_entry,
    })
}

/// Returns the result of a [`RemoteCall`] that must succeed.
pub(crate) fn require_success(number: Sysno, result: i64) -> Result<u64, KernelError> {
    u64::try_from(result).map_err(|_| KernelError::Load {
        call: number.name(),
        cause: io::Error::from_raw_os_error(-result as i32),
    })
}

struct ProgramLoader<'a> {
    real_pid: i32,
    memory: ProcessMemory,
    has_address_limit: bool,
    remote_call: RemoteCall<'a>,
}

impl ProgramLoader<'_> {
    fn call(&mut self, number: Sysno, given: &[u64]) -> Result<u64, KernelError> {
        let mut arguments = [0; 6];
        arguments[..given.len()].copy_from_slice(given);
        require_success(number, (self.remote_call)(number, arguments)?)
    }

    fn write(&self, address: Address, bytes: &[u8]) -> Result<(), KernelError> {
        self.memory
            .write(address, bytes)
            .map_err(KernelError::Inspection)
    }

    fn map_zeros(
        &mut self,
        range: Range<Address>,
        protection: i32,
        flags: i32,
    ) -> Result<(), KernelError> {
        if !range.is_empty() {
            let flags = flags | libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_FIXED;
            let length = range.end - range.start;
            self.call(
                Sysno::mmap,
                &[range.start, length, protection as u64, flags as u64],
            )?;
        }
        Ok(())
    }

    /// Keeps Linux from using `range`. Reserved addresses count towards `ulimit -v`, so a process
    /// with that limit leaves large ranges free, and relies on [`rebound_preload::mapping_base`].
    fn reserve(&mut self, range: Range<Address>) -> Result<(), KernelError> {
        if self.has_address_limit && range.end > range.start + HEADROOM_BYTES {
            return Ok(());
        }
        self.map_zeros(range, libc::PROT_NONE, 0)
    }

    /// Unmaps what is below the ceiling, and reserves what is free above it.
    ///
    /// The mappings above it stay. A server's guest runs there, and Linux writes to the `rseq` area
    /// that the first dynamic loader has registered.
    fn clear_address_space(&mut self) -> Result<(), KernelError> {
        let anywhere = (libc::MAP_PRIVATE | libc::MAP_ANONYMOUS) as u64;
        if self.call(Sysno::mmap, &[0, PAGE, 0, anywhere])? < CEILING {
            return Err(MissingPrerequisite::TopDownLayout.into());
        }
        let shared_end = SHARED_MEMORY + SHARED_MEMORY_BYTES;
        self.call(Sysno::munmap, &[0, SHARED_MEMORY])?;
        self.call(Sysno::munmap, &[shared_end, CEILING - shared_end])?;
        let maps =
            fs::read(format!("/proc/{}/maps", self.real_pid)).map_err(KernelError::Inspection)?;
        let mut gap_start = CEILING;
        for mapping in String::from_utf8_lossy(&maps)
            .lines()
            .filter_map(procfs::mapped_range)
        {
            if (CEILING..USER_SPACE_END).contains(&mapping.start) {
                self.reserve(gap_start..mapping.start)?;
                gap_start = mapping.end;
            }
        }
        self.reserve(gap_start..USER_SPACE_END)
    }

    /// Maps the ELF file that the C string `path` names, at `base` if it is position-independent.
    fn map_image(&mut self, path: &[u8], base: Address) -> Result<ElfImage, KernelError> {
        self.write(SCRATCH, path)?;
        let fd = self.call(
            Sysno::openat,
            &[libc::AT_FDCWD as u64, SCRATCH, libc::O_RDONLY as u64],
        )?;
        let image = File::open(format!("/proc/{}/fd/{fd}", self.real_pid))
            .and_then(|file| ElfImage::read(&file, base))
            .map_err(KernelError::Spawn)?;
        for segment in &image.segments {
            self.map_segment(fd, segment)?;
        }
        self.call(Sysno::close, &[fd])?;
        Ok(image)
    }

    /// Follows `elf_load` in `fs/binfmt_elf.c` of Linux.
    fn map_segment(&mut self, fd: u64, segment: &ElfSegment) -> Result<(), KernelError> {
        let lead = segment.addresses.start % PAGE;
        let mut next_page = segment.addresses.start - lead;
        if segment.file_bytes > 0 {
            let flags = (libc::MAP_PRIVATE | libc::MAP_FIXED) as u64;
            let length = lead + segment.file_bytes;
            let offset = segment.file_offset - lead;
            self.call(
                Sysno::mmap,
                &[
                    next_page,
                    length,
                    segment.protection as u64,
                    flags,
                    fd,
                    offset,
                ],
            )?;

            // The part of the segment beyond the file's bytes must be zero, even in their page.
            let data_end = next_page + length;
            next_page = data_end.next_multiple_of(PAGE);
            if data_end < segment.addresses.end {
                self.write(data_end, &vec![0; (next_page - data_end) as usize])?;
            }
        }

        self.map_zeros(
            next_page..segment.addresses.end,
            segment.protection | READ_WRITE,
            0,
        )
    }

    /// Tells Linux where the heap, the stack and the arguments now are. `brk`, `ps` and debuggers
    /// depend on that. Unlike the other options of `PR_SET_MM`, this one needs no capability.
    fn register_layout(
        &mut self,
        executable: &ElfImage,
        stack: &InitialStack,
    ) -> Result<(), KernelError> {
        const KEEP_EXECUTABLE: u64 = (u32::MAX as u64) << 32;
        let ends = executable
            .segments
            .iter()
            .map(|segment| segment.addresses.end);
        let heap = ends.fold(0, u64::max).next_multiple_of(PAGE);

        let vector = &stack.auxiliary_vector;
        // `struct prctl_mm_map`. Linux uses the bounds of the code and the data only for accounting.
        let fields = [
            &[heap - PAGE, heap][..],
            &[heap; 4],
            &[stack.pointer],
            &[stack.arguments.start, stack.arguments.end],
            &[stack.environment.start, stack.environment.end],
            &[vector.start, KEEP_EXECUTABLE | (vector.end - vector.start)],
        ];
        let map = words_to_bytes(&fields.concat());
        self.write(SCRATCH, &map)?;

        let option = libc::PR_SET_MM as u64;
        let operation = libc::PR_SET_MM_MAP as u64;
        self.call(
            Sysno::prctl,
            &[option, operation, SCRATCH, map.len() as u64],
        )
        .map(drop)
    }
}
