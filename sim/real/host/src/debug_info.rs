//! Reads the symbols and the DWARF line table of a server's executable.

use std::collections::BTreeMap;

use gimli::{EndianSlice, LittleEndian};
use object::{Object, ObjectSection, ObjectSymbol, SectionKind};

type DwarfReader<'a> = EndianSlice<'a, LittleEndian>;

/// A row of the line table.
#[derive(Copy, Clone, Debug)]
pub(crate) struct LineRow {
    pub(crate) address: u64,
    /// The size of its instructions. A statement that shares its address with the next has none.
    pub(crate) bytes: u64,
    /// An index of [`LineTable::files`].
    pub(crate) file: usize,
    pub(crate) line: u32,
    /// True if the compiler recommends this address for a breakpoint on the line.
    pub(crate) is_statement: bool,
}

/// The line table of all compilation units.
#[derive(Debug, Default)]
pub(crate) struct LineTable {
    /// The path of each source file, as the compiler saw it.
    pub(crate) files: Vec<String>,
    pub(crate) rows: Vec<LineRow>,
}

/// A parsed ELF file.
pub(crate) struct Executable<'a>(object::File<'a>);

/// Joins paths, of which an absolute one replaces those before it, and resolves `.` and `..`.
fn join_paths(parts: &[String]) -> String {
    let start = parts.iter().rposition(|part| part.starts_with('/'));
    let mut components = Vec::new();
    for part in &parts[start.unwrap_or(0)..] {
        for component in part.split('/') {
            match component {
                "" | "." => {}
                ".." => drop(components.pop()),
                _ => components.push(component),
            }
        }
    }
    start.map_or("", |_| "/").to_owned() + &components.join("/")
}

impl<'a> Executable<'a> {
    /// Returns `None` unless `bytes` are an ELF file.
    pub(crate) fn parse(bytes: &'a [u8]) -> Option<Executable<'a>> {
        object::File::parse(bytes).ok().map(Executable)
    }

    pub(crate) fn architecture(&self) -> object::Architecture {
        self.0.architecture()
    }

    /// Returns the address of a function that the file exports.
    pub(crate) fn exported_address(&self, name: &str) -> Option<u64> {
        let mut symbols = self.0.dynamic_symbols();
        let symbol = symbols.find(|symbol| symbol.is_definition() && symbol.name() == Ok(name))?;
        Some(symbol.address())
    }

    /// Returns the name of the function that contains `address`.
    #[cfg(virtual_time)]
    pub(crate) fn function_at(&self, address: u64) -> Option<&'a str> {
        let mut symbols = self.0.symbols().chain(self.0.dynamic_symbols());
        let symbol = symbols.find(|symbol| {
            symbol.is_definition() && address.wrapping_sub(symbol.address()) < symbol.size()
        })?;
        // The compiler names its copies of a function like `call.part.0`.
        symbol.name().ok()?.split('.').next()
    }

    /// Returns the address and the bytes of each section with instructions.
    pub(crate) fn code_sections(&self) -> impl Iterator<Item = (u64, &'a [u8])> {
        let sections = self
            .0
            .sections()
            .filter(|section| section.kind() == SectionKind::Text);
        sections.filter_map(|section| Some((section.address(), section.data().ok()?)))
    }

    /// Returns whether the debug information is compressed, which this module cannot read.
    pub(crate) fn has_compressed_lines(&self) -> bool {
        let section = self.0.section_by_name(".debug_line");
        section.is_some_and(|section| section.uncompressed_data().is_err())
    }

    /// Reads the line table, which is empty if the file has no debug information.
    pub(crate) fn line_table(&self) -> gimli::Result<LineTable> {
        let dwarf = gimli::Dwarf::load(|id| {
            let section = self.0.section_by_name(id.name());
            let bytes = section.and_then(|section| section.data().ok());
            gimli::Result::Ok(EndianSlice::new(bytes.unwrap_or_default(), LittleEndian))
        })?;

        let mut table = LineTable::default();
        let mut indices = BTreeMap::new();
        let mut headers = dwarf.units();
        while let Some(header) = headers.next()? {
            table.add_unit(&dwarf, &dwarf.unit(header)?, &mut indices)?;
        }

        let code: Vec<_> = self
            .code_sections()
            .map(|(start, bytes)| start..start.saturating_add(bytes.len() as u64))
            .collect();
        // The linker leaves the rows of a discarded function in the table.
        (table.rows).retain(|row| code.iter().any(|range| range.contains(&row.address)));
        Ok(table)
    }
}

impl LineTable {
    /// Adds the files and rows of a compilation unit. `indices` has the index of each known path.
    fn add_unit<'a>(
        &mut self,
        dwarf: &gimli::Dwarf<DwarfReader<'a>>,
        unit: &gimli::Unit<DwarfReader<'a>>,
        indices: &mut BTreeMap<String, usize>,
    ) -> gimli::Result<()> {
        let Some(program) = unit.line_program.clone() else {
            return Ok(());
        };

        let header = program.header();
        let mut files = Vec::new();
        // File numbers start at 0 in DWARF 5, and at 1 before it.
        for file in (0..=header.file_names().len() as u64).map_while(|number| header.file(number)) {
            let mut parts = Vec::new();
            if let Some(compilation_directory) = unit.comp_dir {
                parts.push(compilation_directory);
            }
            // Directory 0 is the compilation directory itself.
            if file.directory_index() != 0
                && let Some(directory) = file.directory(header)
            {
                parts.push(dwarf.attr_string(unit, directory)?);
            }
            parts.push(dwarf.attr_string(unit, file.path_name())?);

            let texts = parts.iter().map(|part| part.to_string_lossy().into_owned());
            let path = join_paths(&texts.collect::<Vec<_>>());
            files.push(*indices.entry(path).or_insert_with_key(|path| {
                self.files.push(path.clone());
                self.files.len() - 1
            }));
        }

        // Each row reaches to the next one of its sequence.
        let mut rows = program.rows();
        let mut sequence = Vec::<LineRow>::new();
        while let Some((_, row)) = rows.next_row()? {
            if let Some(previous) = sequence.last_mut() {
                previous.bytes = row.address().saturating_sub(previous.address);
            }
            if row.end_sequence() {
                // The sequence of a discarded function starts at 0. A row at the end of a sequence
                // has the address of the next function.
                let is_linked = sequence.first().is_some_and(|first| first.address != 0);
                if is_linked {
                    let is_code =
                        |line_row: &LineRow| line_row.line != 0 && line_row.address < row.address();
                    self.rows.extend(sequence.drain(..).filter(is_code));
                } else {
                    sequence.clear();
                }
            } else if let Some(&file) = files.get(row.file_index() as usize) {
                sequence.push(LineRow {
                    address: row.address(),
                    bytes: 0,
                    file,
                    line: row.line().map_or(0, |line| line.get() as u32),
                    is_statement: row.is_stmt(),
                });
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_resolved_against_the_compilation_directory() {
        let join = |parts: [&str; 3]| join_paths(&parts.map(str::to_owned));
        assert_eq!(join(["/v/src", "../deps/lua", "./x.c"]), "/v/deps/lua/x.c");
        assert_eq!(join(["/v/src", "/usr/include", "x.h"]), "/usr/include/x.h");
        assert_eq!(join(["./src", "", "x.c"]), "src/x.c");
    }
}
