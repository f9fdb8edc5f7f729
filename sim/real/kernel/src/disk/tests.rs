//! Tests of what survives a power loss.

use std::collections::BTreeSet;
use std::io::Write;

use super::*;

const O_APPEND: u64 = 0o2000;

/// A disk whose real files change as a server would change them.
struct DiskWithFiles {
    disk: EmulatedDisk,
    directory: tempfile::TempDir,
}

impl DiskWithFiles {
    fn new() -> DiskWithFiles {
        let (mut disk, directory) = (EmulatedDisk::default(), tempfile::tempdir().unwrap());
        disk.mount(directory.path());
        DiskWithFiles { disk, directory }
    }

    fn append(&mut self, path: &str, text: &str) {
        let mut options = fs::File::options();
        let real = self.directory.path().join(path);
        let mut file = options.append(true).create(true).open(real).unwrap();
        self.disk
            .on_opened(Time::ZERO, (1, 3), path.into(), O_APPEND);
        file.write_all(text.as_bytes()).unwrap();
        self.disk.on_written(Time::ZERO, (1, 3), text.len() as u64);
    }

    /// Syncs a file, or with `None` the directory.
    fn sync(&mut self, path: Option<&str>) {
        let inode = path.map(|path| self.disk.inodes[path]);
        self.disk.cache.sync(inode, self.disk.cache.next_id());
    }

    fn rename(&mut self, from: &str, to: &str) {
        self.disk.before_discarding(to);
        let real = |path| self.directory.path().join(path);
        fs::rename(real(from), real(to)).unwrap();
        self.disk.on_renamed(Time::ZERO, from.into(), to.into());
    }
}

/// Returns each contents that `path` can have after `history` and a power loss at `at`.
fn outcomes(path: &str, at: Time, history: impl Fn(&mut DiskWithFiles)) -> Vec<String> {
    let draws = (0..4).flat_map(|luck| (0..6).map(move |kept| [luck, 128, 0, kept]));
    let all = draws.map(|draw| {
        let mut files = DiskWithFiles::new();
        history(&mut files);
        files.disk.lose_power(at, u32::from_le_bytes(draw)).unwrap();
        let contents = files.disk.contents(path);
        contents.map_or("missing".to_owned(), |bytes| {
            String::from_utf8(bytes).unwrap()
        })
    });
    all.collect::<BTreeSet<_>>().into_iter().collect()
}

#[test]
fn unsynced_writes_are_lost_from_the_end_and_the_last_survivor_may_be_torn() {
    let history = |files: &mut DiskWithFiles| {
        files.append("log", "aa");
        files.sync(Some("log"));
        files.append("log", "bb");
        files.append("log", "cc");
    };
    let possible = ["aa", "aab", "aabb", "aabbc", "aabbcc"];
    assert_eq!(outcomes("log", Time::ZERO, history), possible);
    let after_writeback = Time::ZERO + Duration::secs(30);
    assert_eq!(outcomes("log", after_writeback, history), ["aabbcc"]);
}

#[test]
fn a_file_that_was_never_synced_may_be_missing() {
    let history = |files: &mut DiskWithFiles| files.append("log", "a");
    assert_eq!(outcomes("log", Time::ZERO, history), ["", "a", "missing"]);
}

#[test]
fn an_empty_file_that_has_survived_a_power_loss_survives_the_next() {
    let history = |files: &mut DiskWithFiles| {
        files.append("log", "");
        files.sync(None);
        files.disk.lose_power(Time::ZERO, 0).unwrap();
        files.append("log", "");
    };
    assert_eq!(outcomes("log", Time::ZERO, history), [""]);
}

#[test]
fn a_rename_is_durable_once_the_directory_or_the_file_is_synced() {
    for (synced, possible) in [
        (Some("other"), &["new", "old"][..]),
        (Some("conf"), &["new"]),
        (None, &["new"]),
    ] {
        let history = |files: &mut DiskWithFiles| {
            files.append("conf", "old");
            files.append("other", "x");
            files.disk.write_back();
            files.append("temp", "new");
            files.rename("temp", "conf");
            files.sync(synced);
        };
        assert_eq!(outcomes("conf", Time::ZERO, history), possible);
    }
}

#[test]
fn a_removed_file_comes_back_with_its_synced_data() {
    let history = |files: &mut DiskWithFiles| {
        files.append("log", "a");
        files.sync(Some("log"));
        files.append("log", "b");
        files.disk.before_discarding("log");
        fs::remove_file(files.directory.path().join("log")).unwrap();
        files.disk.on_unlinked(Time::ZERO, "log".into());
    };
    assert_eq!(outcomes("log", Time::ZERO, history), ["a", "ab", "missing"]);
}

#[test]
fn a_full_disk_cuts_one_write_short_and_refuses_the_next() {
    let mut files = DiskWithFiles::new();
    files.append("log", "a");
    files.disk.free_bytes = Some(5);
    let admitted = [3, 3, 3].map(|count| files.disk.writable_bytes((1, 3), count));
    assert_eq!(admitted, [Some(3), Some(2), None]);
}

#[test]
fn a_duplicate_descriptor_appends_to_the_same_file() {
    let found = outcomes("aof", Time::ZERO, |files| {
        files.append("aof", "a");
        assert!(files.disk.on_duplicated((1, 3), (1, 4)));
        files.append("aof", "b");
        files.disk.write_back();
        assert_eq!(files.disk.on_closed((1, 3)), None);
        fs::write(files.directory.path().join("aof"), "abc").unwrap();
        files.disk.on_written(Time::ZERO, (1, 4), 1);
        assert!(files.disk.on_closed((1, 4)).is_some());
    });
    assert_eq!(found[0], "ab", "{found:?}");
}

#[test]
fn a_rename_to_a_new_name_does_not_flush_the_data() {
    let history = |files: &mut DiskWithFiles| {
        files.append("temporary", "aa");
        files.rename("temporary", "new");
        files.sync(None);
    };
    assert_eq!(outcomes("new", Time::ZERO, history), ["", "aa"]);
}
