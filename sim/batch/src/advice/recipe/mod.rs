//! The client recipes: the files in `recipes/`, which the scorecard runs and the reports print.

mod detection;
mod source;
#[cfg(test)]
mod tests;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use source::RecipeFile;
pub use source::{RecipeTag, RecipeUse};

/// The tested configuration of one library.
#[derive(Debug)]
pub struct ClientRecipe {
    /// The library's `LIB-NAME` in lower case, with which the names of its presets begin.
    pub name: &'static str,
    files: &'static [RecipeFile],
}

macro_rules! recipe {
    ($name:literal, $($file:literal),+) => {
        ClientRecipe {
            name: $name,
            files: &[$(RecipeFile {
                name: $file,
                text: include_str!(concat!("../../../recipes/", $file)),
            }),+],
        }
    };
}

static RECIPES: [ClientRecipe; 11] = [
    recipe!("redis-py", "redis_py.py"),
    recipe!("valkey-py", "valkey_py.py"),
    recipe!("ioredis", "ioredis.mjs"),
    recipe!("iovalkey", "iovalkey.mjs"),
    recipe!("node-redis", "node-redis.mjs"),
    recipe!("go-redis", "go_redis.go"),
    recipe!("valkey-go", "valkey_go.go"),
    recipe!("lettuce", "LettuceRecipe.java"),
    recipe!("jedis", "JedisRecipe.java"),
    recipe!("redisson", "RedissonRecipe.java"),
    recipe!(
        "spring-boot",
        "spring-boot.properties",
        "SpringBootRecipe.java"
    ),
];

/// The lines of a recipe that apply to one program.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RecipeExcerpt {
    /// The library, and the version with which the recipe was tested.
    pub library: String,
    /// The name of the recipe's file.
    pub file: String,
    /// The ways in which the program or this excerpt differs from what was tested, as sentences.
    pub notes: Vec<String>,
    /// Source code. Its first comment states the recipe's price and limits.
    pub text: String,
}

impl ClientRecipe {
    pub fn named(name: &str) -> Option<&'static ClientRecipe> {
        RECIPES.iter().find(|recipe| recipe.name == name)
    }

    /// Returns the recipe of the library that a preset imitates.
    pub fn of_preset(preset: &str) -> Option<&'static ClientRecipe> {
        RECIPES.iter().find(|recipe| {
            let variant = preset.strip_prefix(recipe.name);
            variant.is_some_and(|variant| variant.is_empty() || variant.starts_with('-'))
        })
    }

    /// Returns the library and the tested version, as in `redis-py 8.2.1`.
    pub fn title(&self) -> &'static str {
        self.files[0].title()
    }

    /// Returns whether `version` has the tested major version, or a later one.
    pub(super) fn is_current(&self, version: &str) -> bool {
        let major = |text: &str| text.split('.').next()?.parse::<u32>().ok();
        major(version) >= self.title().rsplit(' ').next().and_then(major)
    }

    /// Returns the applicable lines of each file.
    /// `own_version` is the user's version of the library, if that is known.
    pub fn excerpts(&self, usage: &RecipeUse, own_version: Option<&str>) -> Vec<RecipeExcerpt> {
        let mut excerpts: Vec<RecipeExcerpt> = self
            .files
            .iter()
            .map(|file| RecipeExcerpt {
                library: self.title().to_owned(),
                file: file.name.to_owned(),
                notes: Vec::new(),
                text: file.excerpt(usage),
            })
            .collect();

        excerpts[0].notes = self.notes(usage, own_version);
        excerpts
    }

    fn notes(&self, usage: &RecipeUse, own_version: Option<&str>) -> Vec<String> {
        let mut notes = Vec::new();

        let tested_version = self.title().rsplit(' ').next();
        match own_version {
            Some(_) if own_version == tested_version => {}
            Some(version) if !self.is_current(version) => notes.push(format!(
                "Your version is {version}, with which this recipe is untested. Upgrade first: an \
                 option can be missing there, or do harm."
            )),
            Some(version) => notes.push(format!(
                "Your version is {version}, which may lack or ignore an option."
            )),
            None => notes.push(
                "If you have an older major version, upgrade first: an option can be missing \
                 there, or do harm."
                    .to_owned(),
            ),
        }

        // `quote` omits the options tagged `New` for a release that is not known to be current, so
        // ask as if it were. The "price" is the cost that the recipe's first comment states.
        let upgraded = RecipeUse {
            has_current_release: true,
            ..usage.clone()
        };
        let withheld = self.quote(&[RecipeTag::New], &upgraded);
        if !usage.has_current_release && !withheld.is_empty() {
            notes.push(format!(
                "The price below holds only with {}, which is left out because it harms older \
                 releases. Add it after the upgrade, which must include any framework's own copy.",
                withheld.join(" and ")
            ));
        }

        let without_resends = RecipeUse {
            keeps_resends: false,
            ..usage.clone()
        };
        let resend = [RecipeTag::Resend];
        if self.quote(&resend, usage) != self.quote(&resend, &without_resends) {
            notes.push(
                "No write was repeated in these runs, so the option that turns resends into errors \
                 is left out. The failover lost-reply shows whether you need it."
                    .to_owned(),
            );
        }

        if usage.blocks_endlessly {
            notes.push(
                "Your program blocks without a limit, so the recipe's read timeouts are left out. \
                 Without them, a frozen server goes unnoticed."
                    .to_owned(),
            );
        } else if usage.command_seconds() > source::TESTED_COMMAND_SECONDS {
            notes.push(format!(
                "The timeouts are raised above the longest call of these runs, {} s. Raise them \
                 further if a call can block for longer, as that of an idle worker may.",
                usage.command_seconds()
            ));
        }

        notes
    }

    /// Returns a phrase for each applicable option that has one of `tags`.
    pub fn quote(&self, tags: &[RecipeTag], usage: &RecipeUse) -> Vec<String> {
        let mut quotes = Vec::new();
        for quote in self.files.iter().flat_map(|file| file.quote(tags, usage)) {
            if !quotes.contains(&quote) {
                quotes.push(quote);
            }
        }
        quotes
    }
}
