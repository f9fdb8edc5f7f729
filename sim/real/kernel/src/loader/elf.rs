//! The program headers of an ELF file. Linux has already loaded the file, so they are valid.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;

use object::elf::{self, FileHeader64, ProgramHeader64};
use object::{LittleEndian as LE, Pod};

use crate::memory::Address;

/// A `PT_LOAD` segment. Zeros follow the bytes from the file.
pub(super) struct ElfSegment {
    pub(super) addresses: Range<Address>,
    pub(super) file_offset: u64,
    pub(super) file_bytes: u64,
    pub(super) protection: i32,
}

/// An executable or a dynamic loader, with the addresses that it has once it is mapped.
#[derive(Default)]
pub(super) struct ElfImage {
    /// The distance from the addresses in the file.
    pub(super) bias: u64,
    pub(super) entry: Address,
    pub(super) program_headers: Address,
    pub(super) segments: Vec<ElfSegment>,
    /// The path of the dynamic loader, as a C string.
    pub(super) interpreter: Option<Vec<u8>>,
    pub(super) needs_executable_stack: bool,
}

fn read_array<T: Pod>(file: &File, offset: u64, count: usize) -> io::Result<Vec<T>> {
    let mut bytes = vec![0; count * size_of::<T>()];
    file.read_exact_at(&mut bytes, offset)?;
    let items = object::slice_from_all_bytes(&bytes).map_err(|()| io::ErrorKind::InvalidData)?;
    Ok(items.to_vec())
}

fn protection_of(header: &ProgramHeader64<LE>) -> i32 {
    [
        (elf::PF_R, libc::PROT_READ),
        (elf::PF_W, libc::PROT_WRITE),
        (elf::PF_X, libc::PROT_EXEC),
    ]
    .into_iter()
    .filter(|(flag, _)| header.p_flags.get(LE) & *flag == *flag)
    .fold(0, |all, (_, protection)| all | protection)
}

impl ElfImage {
    /// Reads the headers of `file`, and places it at `base` if it is position-independent.
    pub(super) fn read(file: &File, base: Address) -> io::Result<ElfImage> {
        let file_header: FileHeader64<LE> = read_array(file, 0, 1)?[0];
        let bias = if file_header.e_type.get(LE) == elf::ET_DYN {
            base
        } else {
            0
        };
        let mut image = ElfImage {
            bias,
            entry: bias + file_header.e_entry.get(LE),
            ..ElfImage::default()
        };

        let table = file_header.e_phoff.get(LE);
        let count = file_header.e_phnum.get(LE);
        for header in read_array::<ProgramHeader64<LE>>(file, table, count.into())? {
            let file_offset = header.p_offset.get(LE);
            let file_bytes = header.p_filesz.get(LE);
            let protection = protection_of(&header);
            match header.p_type.get(LE) {
                elf::PT_LOAD => {
                    let start = bias + header.p_vaddr.get(LE);
                    if (file_offset..file_offset + file_bytes).contains(&table) {
                        image.program_headers = start + (table - file_offset);
                    }
                    let addresses = start..start + header.p_memsz.get(LE);
                    image.segments.push(ElfSegment {
                        addresses,
                        file_offset,
                        file_bytes,
                        protection,
                    });
                }
                elf::PT_INTERP => {
                    image.interpreter = Some(read_array(file, file_offset, file_bytes as usize)?)
                }
                elf::PT_GNU_STACK => {
                    image.needs_executable_stack = protection & libc::PROT_EXEC != 0
                }
                _ => {}
            }
        }
        Ok(image)
    }
}
