//! Access to the memory of a process that runs on the simulated kernel.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;

/// A pointer in a process's memory.
pub(crate) type Address = u64;

/// The most bytes that one call copies from or to a process's memory.
pub(crate) const TRANSFER_LIMIT: usize = 4 << 20;

/// A buffer in a process's memory: a `struct iovec`.
#[derive(Copy, Clone, Debug)]
pub(crate) struct RemoteBuffer {
    pub(crate) address: Address,
    pub(crate) length: usize,
}

/// The address space of a process. `exec` replaces it, after which it must be opened again.
pub(crate) struct ProcessMemory(File);

impl ProcessMemory {
    pub(crate) fn open(real_pid: i32) -> io::Result<ProcessMemory> {
        let path = format!("/proc/{real_pid}/mem");
        File::options()
            .read(true)
            .write(true)
            .open(path)
            .map(ProcessMemory)
    }

    /// Reads `length` bytes of the process's memory.
    pub(crate) fn read(&self, address: Address, length: usize) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; length];
        self.0.read_exact_at(&mut bytes, address)?;
        Ok(bytes)
    }

    /// Reads `N` consecutive 64-bit words.
    pub(crate) fn read_words<const N: usize>(&self, address: Address) -> io::Result<[u64; N]> {
        let mut words = [[0; 8]; N];
        self.0.read_exact_at(words.as_flattened_mut(), address)?;
        Ok(words.map(u64::from_le_bytes))
    }

    pub(crate) fn read_u32(&self, address: Address) -> io::Result<u32> {
        let mut bytes = [0; 4];
        self.0.read_exact_at(&mut bytes, address)?;
        Ok(u32::from_le_bytes(bytes))
    }

    /// Reads a C string, without its terminator.
    pub(crate) fn read_string(&self, address: Address) -> io::Result<Vec<u8>> {
        let mut text = Vec::new();
        let mut chunk = [0; 256];
        loop {
            let length = self.0.read_at(&mut chunk, address + text.len() as u64)?;
            let end = memchr::memchr(0, &chunk[..length]);
            text.extend_from_slice(&chunk[..end.unwrap_or(length)]);
            if end.is_some() || length == 0 {
                return Ok(text);
            }
        }
    }

    /// Reads a path as text.
    pub(crate) fn read_path(&self, address: Address) -> io::Result<String> {
        Ok(String::from_utf8_lossy(&self.read_string(address)?).into_owned())
    }

    /// Writes to the process's memory, unless `address` is null.
    pub(crate) fn write(&self, address: Address, bytes: &[u8]) -> io::Result<()> {
        if address == 0 {
            return Ok(());
        }
        self.0.write_all_at(bytes, address)
    }

    /// Reads an array of `struct iovec`.
    pub(crate) fn read_buffer_list(
        &self,
        address: Address,
        count: u64,
    ) -> io::Result<Vec<RemoteBuffer>> {
        const IOV_MAX: u32 = 1_024;
        (0..u64::from((count as u32).min(IOV_MAX)))
            .map(|index| {
                let [address, length] = self.read_words(address + 16 * index)?;
                let length = length as u32 as usize;
                Ok(RemoteBuffer { address, length })
            })
            .collect()
    }

    /// Writes `bytes` to `buffers`, after their first `skip` bytes.
    pub(crate) fn scatter(
        &self,
        buffers: &[RemoteBuffer],
        mut skip: usize,
        mut bytes: &[u8],
    ) -> io::Result<()> {
        for buffer in buffers {
            let skipped = skip.min(buffer.length);
            skip -= skipped;
            let part;
            (part, bytes) = bytes.split_at((buffer.length - skipped).min(bytes.len()));
            self.0.write_all_at(part, buffer.address + skipped as u64)?;
        }
        Ok(())
    }

    /// Returns the contents of `buffers` after their first `skip` bytes, up to [`TRANSFER_LIMIT`].
    pub(crate) fn gather(&self, buffers: &[RemoteBuffer], mut skip: usize) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        for buffer in buffers {
            let skipped = skip.min(buffer.length);
            skip -= skipped;
            let length = (buffer.length - skipped).min(TRANSFER_LIMIT - bytes.len());
            bytes.extend(self.read(buffer.address + skipped as u64, length)?);
        }
        Ok(bytes)
    }
}

pub(crate) fn words_to_bytes(values: &[u64]) -> Vec<u8> {
    values
        .iter()
        .flat_map(|value| value.to_le_bytes())
        .collect()
}
