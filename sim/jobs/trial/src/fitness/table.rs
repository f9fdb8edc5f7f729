//! The table of all known settings, and the parser of `settings.txt`.

use std::sync::LazyLock;

use rebound_scenario::scenario::setting_name;

use super::{DifferenceVerdict, KnownSetting, PromotionMode, SettingUse, UnfitValue};

static TABLE: LazyLock<Vec<KnownSetting>> = LazyLock::new(|| parse(include_str!("settings.txt")));

impl KnownSetting {
    /// Returns every setting. The harmful ones come first, by descending harm.
    pub fn all() -> &'static [KnownSetting] {
        &TABLE
    }

    /// Returns the setting with this name in any spelling, or else the family that it belongs to.
    pub fn find(written: &str) -> Option<&'static KnownSetting> {
        let name = setting_name(written);
        TABLE.iter().find(|row| match row.key.strip_suffix('*') {
            Some(prefix) => name.starts_with(prefix),
            None => row.key == name || row.alias == Some(&name),
        })
    }

    fn apply_option(&mut self, option: &'static str) {
        let (keyword, argument) = option.split_once(' ').unwrap_or((option, ""));
        let harmful = DifferenceVerdict::Harmful;
        match keyword {
            "" => {}
            "weaker" => self.verdict = harmful(UnfitValue::Weaker(argument)),
            "lower" => self.verdict = harmful(UnfitValue::Lower),
            "fewer" => self.verdict = harmful(UnfitValue::Fewer),
            "different" => self.verdict = harmful(UnfitValue::Different),
            "exactly" => self.verdict = harmful(UnfitValue::Exactly(argument)),
            "barred" => self.verdict = harmful(UnfitValue::Barred(argument)),
            "cluster" => self.modes = &[PromotionMode::Cluster],
            "no-cluster" => self.modes = &[PromotionMode::Manual, PromotionMode::Sentinel],
            "sentinel" => self.modes = &[PromotionMode::Sentinel],
            "unless" => self.unused_with = argument.split_once(' '),
            "any-replica" => self.harms_any_replica = true,
            "passed" => self.usage = SettingUse::Passed,
            "left-out" => self.usage = SettingUse::LeftOut(argument),
            "topology" => self.usage = SettingUse::Topology,
            "query" => self.query = Some(argument),
            "no-query" => self.query = None,
            "alias" => self.alias = Some(argument),
            "secret" => self.is_secret = true,
            _ => panic!("{} has the unknown option {option}", self.name),
        }
    }
}

fn parse(text: &'static str) -> Vec<KnownSetting> {
    let mut settings = Vec::new();
    for section in text.split("\n[").skip(1) {
        let (heading, rows) = section.split_once('\n').expect("a section has rows");
        let (verdict, harm) = heading.split_once("] ").expect("it has a sentence");

        for row in rows.lines() {
            let mut columns = row.split('|').map(str::trim);
            let [names, default, options] = [(); 3].map(|()| columns.next().unwrap_or_default());
            for name in names.split_terminator(", ") {
                let mut setting = KnownSetting {
                    name,
                    key: setting_name(name),
                    default,
                    verdict: verdict.parse().expect("the verdict is known"),
                    harm,
                    query: Some("CONFIG GET <setting>"),
                    ..KnownSetting::default()
                };
                for option in options.split(", ") {
                    setting.apply_option(option);
                }
                settings.push(setting);
            }
        }
    }
    settings
}
