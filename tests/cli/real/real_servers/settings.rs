//! The table of settings, compared with `CONFIG GET *` of each installed server.

use std::io::{Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::{Command, Stdio};

use itertools::Itertools;
use rebound_trial::fitness::{KnownSetting, SettingUse};

use super::servers;
use crate::support::program::{Lab, wait_until};

/// Returns the name and the default of each setting of a plain server.
fn defaults_of(server: &Path) -> Vec<(String, String)> {
    let lab = Lab::empty();
    let mut process = Command::new(server)
        .args(["--port", "0", "--unixsocket", "socket"])
        .current_dir(lab.path(""))
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    let connect = || UnixStream::connect(lab.path("socket"));
    wait_until("the server listens", || connect().is_ok());

    let mut connection = connect().unwrap();
    connection.write_all(b"CONFIG GET *\r\nQUIT\r\n").unwrap();
    let mut reply = String::new();
    connection.read_to_string(&mut reply).unwrap();
    process.kill().unwrap();
    process.wait().unwrap();

    // The length of the array comes first, and then a length before each string.
    let strings = reply.lines().skip(2).step_by(2);
    strings.map(str::to_owned).tuples().collect()
}

#[test]
#[ignore = "needs real servers"]
fn the_table_names_each_setting_of_a_server_and_has_its_default() {
    for server in servers() {
        let defaults = defaults_of(&server);
        assert!(defaults.len() > 150, "{defaults:?}");

        for (name, default) in defaults {
            let setting = KnownSetting::find(&name).filter(|known| !known.name.ends_with('*'));
            let setting = setting.unwrap_or_else(|| panic!("decide about {name} of {server:?}"));
            if setting.unfit().is_some() || setting.usage == SettingUse::Passed {
                let listed = setting.normalize(setting.default);
                assert_eq!(listed, setting.normalize(&default), "{name} of {server:?}");
            }
        }
    }
}
