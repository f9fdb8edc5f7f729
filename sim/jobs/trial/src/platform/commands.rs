//! The commands that a program sends, and that the servers of its managed service are too old for.

use std::collections::BTreeSet;

use derive_more::Display;
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::ExternalRequestId;

use super::PlatformProfile;

/// The major and minor version of a server.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Display)]
#[display("{_0}.{_1}")]
pub(crate) struct CommandSetVersion(pub u8, pub u8);

/// The commands since 6.0, from `COMMAND DOCS` of Valkey 9.1.0. One that Redis had first has that
/// version. `CLIENT SETINFO` and `CLIENT CAPA` are left out, because libraries ignore their errors.
const ADDITIONS: [(CommandSetVersion, &str); 10] = [
    (
        CommandSetVersion(6, 2),
        "BLMOVE CLIENT|INFO CLIENT|TRACKINGINFO CLIENT|UNPAUSE COPY FAILOVER GEOSEARCH \
         GEOSEARCHSTORE GETDEL GETEX HRANDFIELD LMOVE RESET SMISMEMBER XAUTOCLAIM \
         XGROUP|CREATECONSUMER ZDIFF ZDIFFSTORE ZINTER ZMSCORE ZRANDMEMBER ZRANGESTORE ZUNION",
    ),
    (
        CommandSetVersion(7, 0),
        "ACL|DRYRUN BLMPOP BZMPOP CLIENT|NO-EVICT CLUSTER|ADDSLOTSRANGE CLUSTER|DELSLOTSRANGE \
         CLUSTER|LINKS CLUSTER|SHARDS COMMAND|DOCS COMMAND|GETKEYSANDFLAGS COMMAND|LIST EVAL_RO \
         EVALSHA_RO EXPIRETIME FCALL FCALL_RO FUNCTION LATENCY|HISTOGRAM LCS LMPOP MODULE|LOADEX \
         PEXPIRETIME PUBSUB|SHARDCHANNELS PUBSUB|SHARDNUMSUB SINTERCARD SORT_RO SPUBLISH \
         SSUBSCRIBE SUNSUBSCRIBE ZINTERCARD ZMPOP",
    ),
    (
        CommandSetVersion(7, 2),
        "CLIENT|NO-TOUCH CLUSTER|MYSHARDID WAITAOF",
    ),
    (
        CommandSetVersion(7, 4),
        "HEXPIRE HEXPIREAT HEXPIRETIME HPERSIST HPEXPIRE HPEXPIREAT HPEXPIRETIME HPTTL HTTL",
    ),
    (
        CommandSetVersion(8, 0),
        "CLUSTER|SLOT-STATS HGETDEL HGETEX HSETEX SCRIPT|SHOW",
    ),
    (CommandSetVersion(8, 1), "CLIENT|IMPORT-SOURCE COMMANDLOG"),
    (CommandSetVersion(8, 2), "XACKDEL XDELEX"),
    (CommandSetVersion(8, 4), "DELEX DIGEST MSETEX"),
    (
        CommandSetVersion(9, 0),
        "CLUSTER|CANCELSLOTMIGRATIONS CLUSTER|FLUSHSLOT CLUSTER|GETSLOTMIGRATIONS \
         CLUSTER|MIGRATESLOTS DELIFEQ",
    ),
    (CommandSetVersion(9, 1), "CLUSTERSCAN"),
];

/// Returns the command of `request` with its first version, if that is later than `version`.
fn newer_command(
    request: &str,
    version: CommandSetVersion,
) -> Option<(&'static str, CommandSetVersion)> {
    let is_requested = |command: &&str| {
        let mut words = request.split(' ');
        command.split('|').all(|part| {
            words
                .next()
                .is_some_and(|word| word.eq_ignore_ascii_case(part))
        })
    };

    ADDITIONS
        .iter()
        .filter(|(since, _)| *since > version)
        .find_map(|(since, commands)| Some((commands.split(' ').find(is_requested)?, *since)))
}

/// Returns a warning for each command of a recorded run that its service would reject. The simulated
/// servers are newer, so the run itself shows no error.
pub fn newer_command_warnings(plan: &Plan) -> Vec<String> {
    let (Some(platform), Some(recording)) = (plan.platform, &plan.visit) else {
        return Vec::new();
    };
    let Some(version) = &PlatformProfile::of(platform).server_version else {
        return Vec::new();
    };

    let newer: BTreeSet<_> = (0..u32::MAX)
        .map_while(|id| recording.request(ExternalRequestId(id)))
        .filter_map(|request| newer_command(request, version.value))
        .collect();

    let warn = |(command, since): (&str, CommandSetVersion)| {
        let replacement = match command {
            "BLMOVE" => "BRPOPLPUSH",
            "LMOVE" => "RPOPLPUSH",
            _ => "an older command",
        };
        format!(
            "{} needs version {since}, but {} runs {}; use {replacement}, or check that your tier is newer",
            command.replace('|', " "),
            PlatformProfile::of(platform).title,
            version.value
        )
    };
    newer.into_iter().map(warn).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_is_newer_by_its_whole_name_and_subcommand() {
        let newer = |request, minor| Some(newer_command(request, CommandSetVersion(6, minor))?.0);

        assert_eq!(newer("blmove a b LEFT …", 0), Some("BLMOVE"));
        assert_eq!(newer("blmove a b LEFT …", 2), None);
        assert_eq!(newer("CLUSTER shards", 2), Some("CLUSTER|SHARDS"));
        for request in ["CLUSTER SLOTS", "CLUSTER", "ZINTERSTORE a 1 b", "GET COPY"] {
            assert_eq!(newer(request, 0), None, "{request}");
        }
    }
}
