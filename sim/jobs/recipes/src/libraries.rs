//! The table of client libraries and frameworks. A new recipe needs its file and one entry here.

use std::ops::Range;

use wildmatch::WildMatch;

use crate::package::LibraryPackage::{self, Jar, Npm, Python};
use crate::source::ClientRecipe;
use crate::version::LibraryVersion;

/// A client library, or a framework that builds the clients of one.
#[derive(Debug)]
pub struct KnownLibrary {
    /// The name in checkpoints, with which the names of its own presets begin.
    pub name: &'static str,
    /// For a framework, the library that its recipe configures.
    pub(crate) built_on: Option<&'static str>,
    /// Patterns of `LIB-NAME` in lower case. A framework adds its own name in parentheses.
    pub(crate) declared_as: &'static [&'static str],
    pub(crate) package: Option<LibraryPackage>,
    pub(crate) recipe: Option<RecipeFile>,
    /// In ascending order.
    pub presets: &'static [PresetRange],
}

/// The releases whose defaults one preset imitates. A range ends where the defaults change, or else
/// at the next major version, which may change them.
#[derive(Debug)]
pub struct PresetRange {
    /// The covered values of `LIB-VER`.
    pub versions: Range<LibraryVersion>,
    /// The preset's name without a mode.
    pub preset: &'static str,
}

#[derive(Copy, Clone, Debug)]
pub(crate) struct RecipeFile {
    pub name: &'static str,
    pub text: &'static str,
}

macro_rules! recipe {
    ($file:literal) => {
        Some(RecipeFile {
            name: $file,
            text: include_str!(concat!("../recipes/", $file)),
        })
    };
}

const fn preset(versions: Range<[u32; 3]>, preset: &'static str) -> PresetRange {
    PresetRange {
        versions: LibraryVersion(versions.start)..LibraryVersion(versions.end),
        preset,
    }
}

const UNKNOWN: KnownLibrary = KnownLibrary {
    name: "",
    built_on: None,
    declared_as: &[],
    package: None,
    recipe: None,
    presets: &[],
};

/// If several client libraries match a name or a program's files, the first one is taken.
static LIBRARIES: &[KnownLibrary] = &[
    KnownLibrary {
        name: "redis-py",
        declared_as: &["redis-py"],
        package: Some(Python("redis/")),
        recipe: recipe!("redis_py.py"),
        presets: &[
            preset([5, 0, 0]..[6, 0, 0], "redis-py-5"),
            preset([6, 0, 0]..[8, 0, 0], "redis-py-7"),
            preset([8, 0, 0]..[9, 0, 0], "redis-py"),
        ],
        ..UNKNOWN
    },
    KnownLibrary {
        name: "valkey-py",
        declared_as: &["valkey-py"],
        package: Some(Python("valkey/")),
        recipe: recipe!("valkey_py.py"),
        presets: &[preset([6, 1, 0]..[7, 0, 0], "valkey-py")],
        ..UNKNOWN
    },
    KnownLibrary {
        name: "celery",
        built_on: Some("redis-py"),
        package: Some(Python("kombu/transport/redis.")),
        recipe: recipe!("celery_config.py"),
        ..UNKNOWN
    },
    KnownLibrary {
        name: "django",
        built_on: Some("redis-py"),
        package: Some(Python("django/core/cache/backends/redis.")),
        recipe: recipe!("django_cache.py"),
        ..UNKNOWN
    },
    KnownLibrary {
        name: "django-redis",
        built_on: Some("redis-py"),
        declared_as: &["*(django-redis*"],
        package: Some(Python("django_redis/pool.")),
        recipe: recipe!("django_redis_cache.py"),
        ..UNKNOWN
    },
    KnownLibrary {
        name: "ioredis",
        declared_as: &["ioredis"],
        package: Some(Npm("ioredis")),
        recipe: recipe!("ioredis.mjs"),
        presets: &[
            preset([5, 0, 0]..[6, 0, 0], "ioredis-5"),
            preset([6, 0, 0]..[7, 0, 0], "ioredis"),
        ],
        ..UNKNOWN
    },
    KnownLibrary {
        name: "iovalkey",
        declared_as: &["iovalkey"],
        package: Some(Npm("iovalkey")),
        recipe: recipe!("iovalkey.mjs"),
        presets: &[preset([0, 4, 0]..[0, 5, 0], "iovalkey")],
        ..UNKNOWN
    },
    KnownLibrary {
        name: "node-redis",
        declared_as: &["node-redis"],
        package: Some(Npm("@redis/client")),
        recipe: recipe!("node-redis.mjs"),
        presets: &[preset([6, 0, 0]..[7, 0, 0], "node-redis")],
        ..UNKNOWN
    },
    KnownLibrary {
        name: "bullmq",
        built_on: Some("ioredis"),
        package: Some(Npm("bullmq")),
        recipe: recipe!("bullmq.mjs"),
        ..UNKNOWN
    },
    KnownLibrary {
        name: "redisson",
        declared_as: &["redisson"],
        package: Some(Jar("redisson")),
        recipe: recipe!("RedissonRecipe.java"),
        presets: &[preset([4, 0, 0]..[5, 0, 0], "redisson")],
        ..UNKNOWN
    },
    KnownLibrary {
        name: "lettuce",
        declared_as: &["lettuce"],
        package: Some(Jar("lettuce-core")),
        recipe: recipe!("LettuceRecipe.java"),
        presets: &[
            preset([6, 0, 0]..[7, 0, 0], "lettuce-6"),
            preset([7, 0, 0]..[7, 5, 0], "lettuce-7.0"),
            preset([7, 5, 0]..[8, 0, 0], "lettuce"),
        ],
        ..UNKNOWN
    },
    KnownLibrary {
        name: "jedis",
        declared_as: &["jedis"],
        package: Some(Jar("jedis")),
        recipe: recipe!("JedisRecipe.java"),
        presets: &[preset([5, 0, 0]..[9, 0, 0], "jedis")],
        ..UNKNOWN
    },
    KnownLibrary {
        name: "spring-boot",
        built_on: Some("lettuce"),
        declared_as: &["*(spring*"],
        package: Some(Jar("spring-data-redis")),
        recipe: recipe!("SpringBootRecipe.java"),
        ..UNKNOWN
    },
    KnownLibrary {
        name: "go-redis",
        declared_as: &["go-redis"],
        recipe: recipe!("go_redis.go"),
        presets: &[
            preset([9, 16, 0]..[9, 22, 0], "go-redis-9.17"),
            preset([9, 22, 0]..[9, 24, 0], "go-redis-9.22"),
            preset([9, 24, 0]..[10, 0, 0], "go-redis"),
        ],
        ..UNKNOWN
    },
    KnownLibrary {
        name: "valkey-go",
        declared_as: &["valkey", "valkey-go"],
        recipe: recipe!("valkey_go.go"),
        presets: &[
            preset([1, 0, 0]..[1, 0, 81], "valkey-go-1.0.80"),
            preset([1, 0, 81]..[2, 0, 0], "valkey-go"),
        ],
        ..UNKNOWN
    },
    KnownLibrary {
        name: "rueidis",
        declared_as: &["rueidis"],
        presets: &[preset([1, 0, 0]..[2, 0, 0], "valkey-go-1.0.80")],
        ..UNKNOWN
    },
    KnownLibrary {
        name: "glide-python",
        declared_as: &["glidepy*"],
        recipe: recipe!("valkey_glide.py"),
        presets: &[preset([2, 0, 0]..[3, 0, 0], "glide")],
        ..UNKNOWN
    },
    KnownLibrary {
        name: "glide",
        declared_as: &["glide*"],
        presets: &[preset([2, 0, 0]..[3, 0, 0], "glide")],
        ..UNKNOWN
    },
    KnownLibrary {
        name: "valkey-java",
        declared_as: &["valkey-java"],
        presets: &[preset([5, 0, 0]..[6, 0, 0], "valkey-java")],
        ..UNKNOWN
    },
    KnownLibrary {
        name: "stackexchange-redis",
        declared_as: &["se.redis*"],
        presets: &[
            preset([2, 7, 10]..[3, 0, 25], "stackexchange-redis-2"),
            preset([3, 0, 25]..[3, 4, 5], "stackexchange-redis-3.1"),
            preset([3, 4, 5]..[4, 0, 0], "stackexchange-redis"),
        ],
        ..UNKNOWN
    },
    KnownLibrary {
        name: "redis-rs",
        declared_as: &["redis-rs"],
        presets: &[preset([1, 0, 0]..[2, 0, 0], "redis-rs")],
        ..UNKNOWN
    },
    KnownLibrary {
        name: "valkey-swift",
        declared_as: &["valkey-swift"],
        presets: &[preset([1, 0, 0]..[2, 0, 0], "valkey-swift")],
        ..UNKNOWN
    },
];

impl RecipeFile {
    pub fn parse(self) -> ClientRecipe<'static> {
        ClientRecipe::parse(self.text).expect("a test parses each embedded recipe")
    }
}

impl KnownLibrary {
    /// Returns the table, in order of precedence.
    pub fn all() -> impl Iterator<Item = &'static KnownLibrary> {
        LIBRARIES.iter()
    }

    /// Returns the entry with this [`name`](Self::name).
    pub fn named(name: &str) -> Option<&'static KnownLibrary> {
        KnownLibrary::all().find(|library| library.name == name)
    }

    /// Returns the client library that sends this `LIB-NAME`.
    pub fn declaring(declared: &str) -> Option<&'static KnownLibrary> {
        let (name, _framework) = declared.split_once('(').unwrap_or((declared, ""));
        KnownLibrary::all().find(|library| library.is_declared_as(name))
    }

    /// Returns the library that a preset imitates, if that has a recipe.
    pub fn with_recipe_for(preset: &str) -> Option<&'static KnownLibrary> {
        let mut with_recipes = KnownLibrary::all().filter(|library| library.recipe.is_some());
        with_recipes.find(|library| {
            let variant = preset.strip_prefix(library.name);
            variant.is_some_and(|variant| variant.is_empty() || variant.starts_with('-'))
        })
    }

    pub(crate) fn is_declared_as(&self, declared: &str) -> bool {
        let declared = declared.to_ascii_lowercase();
        self.declared_as
            .iter()
            .any(|pattern| WildMatch::new(pattern).matches(&declared))
    }
}
