//! Text in messages: escaping, quoting, masking, counts and spelling suggestions.

mod escape;
mod file_name;
mod name;
mod number;
mod secrets;
mod shell;
mod suggest;

pub use escape::is_plain_ascii;
pub use escape::{escape, is_unprintable, truncate};
pub use file_name::portable_file_name;
pub use name::QuotedName;
pub use number::grouped;
pub use secrets::{
    SECRET_NAME_ENDINGS, SecretMatcher, SecretReach, WORD_SEPARATOR, excerpt, is_password_setting,
    is_switch, mask_secret_bytes, mask_secrets, names_password, names_secret, passwords_in,
    possible_url_passwords, register_guessed_secret, register_secret, url_passwords,
    words_before_credentials,
};
pub use shell::{shell_path, shell_word};
pub use suggest::{hint, lookalike, nearest, no_such, quoted};
