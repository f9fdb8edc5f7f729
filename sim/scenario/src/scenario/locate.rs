//! The line and column of a JSON path, for errors that are found after parsing.

/// Returns the line and column, counted from one, of the value at `path`, such as
/// `timeline[2].do.crash`. `json` must be well-formed. If the value is absent, this returns the
/// position of its nearest ancestor.
pub fn position_of(json: &str, path: &str) -> Option<(usize, usize)> {
    let mut scanner = JsonPathScanner {
        bytes: json.as_bytes(),
        at: 0,
    };
    scanner.skip_space();
    let mut found = scanner.at;
    for segment in segments(path) {
        let entered = match segment {
            JsonPathPart::Key(key) => scanner.enter_key(key),
            JsonPathPart::Index(index) => scanner.enter_index(index),
        };
        match entered {
            Some(()) => found = scanner.at,
            None => break,
        }
    }
    let before = json.get(..found)?;
    let line = before.matches('\n').count() + 1;
    let column = before.chars().rev().take_while(|c| *c != '\n').count() + 1;
    Some((line, column))
}

enum JsonPathPart<'p> {
    Key(&'p str),
    Index(usize),
}

fn segments(path: &str) -> impl Iterator<Item = JsonPathPart<'_>> {
    path.split(['.', '['])
        .filter(|part| !part.is_empty())
        .map(|part| match part.strip_suffix(']') {
            Some(index) => index
                .parse()
                .map_or(JsonPathPart::Key(part), JsonPathPart::Index),
            None => JsonPathPart::Key(part),
        })
}

struct JsonPathScanner<'j> {
    bytes: &'j [u8],
    at: usize,
}

impl JsonPathScanner<'_> {
    fn peek(&self) -> Option<u8> {
        self.bytes.get(self.at).copied()
    }

    fn skip_space(&mut self) {
        while self.peek().is_some_and(|b| b.is_ascii_whitespace()) {
            self.at += 1;
        }
    }

    /// Consumes `byte` and the white space around it.
    fn take(&mut self, byte: u8) -> Option<()> {
        self.skip_space();
        if self.peek()? != byte {
            return None;
        }
        self.at += 1;
        self.skip_space();
        Some(())
    }

    /// Advances from the start of an object to the value of `key`.
    fn enter_key(&mut self, key: &str) -> Option<()> {
        self.take(b'{')?;
        loop {
            let start = self.at + 1;
            self.skip_string()?;
            let found = &self.bytes[start..self.at - 1] == key.as_bytes();
            self.take(b':')?;
            if found {
                return Some(());
            }
            self.skip_value()?;
            self.take(b',')?;
        }
    }

    /// Advances from the start of a list to the element at `index`.
    fn enter_index(&mut self, index: usize) -> Option<()> {
        self.take(b'[')?;
        for _ in 0..index {
            self.skip_value()?;
            self.take(b',')?;
        }
        (self.peek()? != b']').then_some(())
    }

    fn skip_string(&mut self) -> Option<()> {
        if self.peek()? != b'"' {
            return None;
        }
        self.at += 1;
        loop {
            match self.peek()? {
                b'"' => break,
                b'\\' => self.at += 2,
                _ => self.at += 1,
            }
        }
        self.at += 1;
        Some(())
    }

    /// Advances past the value that starts here.
    fn skip_value(&mut self) -> Option<()> {
        let mut depth = 0_usize;
        loop {
            match self.peek()? {
                b'"' => self.skip_string()?,
                b'{' | b'[' => {
                    depth += 1;
                    self.at += 1;
                }
                b'}' | b']' if depth > 0 => {
                    depth -= 1;
                    self.at += 1;
                }
                b',' | b'}' | b']' if depth == 0 => return Some(()),
                _ => self.at += 1,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_path_resolves_to_its_nearest_ancestor() {
        let json = "{\n  \"a\": [1, {\"b\\\"]\": \"}\", \"c\": 5}],\n  \"d\": {}\n}";
        for (path, position) in [
            ("", (1, 1)),
            ("a", (2, 8)),
            ("a[0]", (2, 9)),
            ("a[1].c", (2, 31)),
            ("a[2]", (2, 8)),
            ("d", (3, 8)),
            ("d.e.f", (3, 8)),
            ("x", (1, 1)),
        ] {
            assert_eq!(position_of(json, path), Some(position), "{path}");
        }
    }
}
