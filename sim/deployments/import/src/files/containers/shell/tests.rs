//! Compares the interpreter with Bash: a result without a doubt must be exact.

use std::process::{Command, Stdio};

use proptest::prelude::*;
use proptest::sample::select;

use super::{ShellVariables, trace};
use crate::files::containers::external::ExternalFiles;
use crate::files::containers::files::ContainerFiles;
use crate::files::containers::image::ContainerImage;
use crate::source::InputPlace;

const PRELUDE: &str =
    "A=1; B='x  y'; H=db-2; echo 'hz 1' > v.conf; printf 'hz 2\\nport 3\\n' > w.conf";

/// Commands of the subset, one on each line.
const SUBSET: &str = r##"A=2
A=$((A * 3 + (7 - 1) / 2 % 2))
B="$A $B"
B=
unset B
B+=z
export A
A=5 bash -c 'echo $A $B $1' zero one >> v.conf
set -- --hz "$B" $B ''
shift
set -e
set -o pipefail
false
false | cat
L=(a "$B" $B); L+=(c); set -- "${L[@]}" "${L[1]}"
B=${H##*-}${H%-*}${H#?}${H%%[0-9]}
B=${C:-"a b"}${B:+set}${B-none}
: "${C:=7}"; echo $C $# "$*" >> v.conf
B=$(cat v.conf)
B=`echo "$H" | cut -d- -f2`
B=$(printf %s "$B" | sha256sum | cut -c1-8)
B=$(echo $A | sha1sum | awk '{ print $1 }')
echo "hz $A" > v.conf
echo a\ b '$A' "\$A \"q\" \n" $B >> v.conf
echo -n '# ' >> v.conf
echo -e 'a\nb' $'c\td' >> v.conf
echo *.conf >> v.conf
echo hidden >&2
printf '%s=%s\n' a "$B" c >> v.conf
echo "$(< v.conf) more" > v.conf
head -n 1 < w.conf >> v.conf
cat <<< "$B" >> v.conf
echo 'save 1' | tee --append v.conf
rm -f v.conf; touch v.conf
cp w.conf v.conf
cp -n w.conf v.conf || true
mkdir -p d; cp v.conf d; cat d/v.conf w.conf > v.conf
grep -v hz v.conf > t; mv t v.conf
sed -i 's/^hz .$/hz 0/' v.conf
sed -i 's/^hz.*/& &/;s/ /_/g' v.conf
sed -i "s|\(hz\) [0-9]*|\1 $A|" v.conf
sed -E -e '/^port\s+/d' -e 's/[[:digit:]]+/$x/' w.conf > v.conf
sed -i -e '1i first' -e '$a last' -e '/port/c changed' v.conf
eval "A=\$((A + 1))"
[ "$A" = 1 ]
[ -z "$B" -o "$A" -gt 2 ]
[ ! -f d/v.conf ]
test -s v.conf
[[ $B == x* && $H != "db*" ]]
[[ $H =~ -([0-9]+)$ ]] && A=${BASH_REMATCH[1]}
(( A > 1 ))
grep -q 'hz 1' v.conf
while [ $A -lt 4 ]; do A=$((A + 1)); done
for A in $(seq 1 3); do [ $A = 1 ] && continue; break; done"##;

/// Commands outside it. None fails, which under `set -e` is taken for granted.
const OTHERS: &str = r#"B=$(echo "$H" | tr a-z A-Z)
B=${H/db/x}
B=${#H}${H:1:2}
: $((A += 2))
read B < w.conf
sort -r w.conf -o v.conf
echo {1..3} >> v.conf
sed -n 1p w.conf > v.conf
printf '%03d\n' 4 >> v.conf
if ls d; then A=8; fi
ls d || B=absent
ls d || exit 0
until ls; do sleep 0; done"#;

/// Compound commands, whose parts replace `@1` and `@2`.
const COMPOUNDS: [&str; 13] = [
    "@1\n@2",
    "{ @1\n} && { @2\n}",
    "{ @1\n} || { @2\n}",
    "if @1\nthen @2\nelse A=9; fi",
    "if ! { @1\n}; then @2\nfi",
    "( @1\n); @2",
    "{ @1\n} | cat; @2",
    // Bash 5.2 drops a `;` after a here-document that is directly inside `$(…)`.
    "g() { @1\necho $A; }; B=$(g); @2",
    "for I in 1 2; do @1\ndone; @2",
    "case $A in 1|3) @1\n;; *) @2\nesac",
    "f() { local A=4; { @1\n} || return 0; @2\n}; f p q",
    "cat >> v.conf <<END\n$A \"$B\" \\$H\nEND\n@1",
    "bash -s <<'END'\necho \"$A\" >> v.conf\nEND\n@1",
];

fn complete(body: &str) -> String {
    format!("{PRELUDE}\n{body}\nvalkey-server \"$A\" $B \"$@\"")
}

/// Returns the server's arguments and its file, or nothing if it does not start.
fn run_in_bash(body: &str) -> String {
    let folder = tempfile::tempdir().unwrap();
    let server = "valkey-server() { { printf '<%s>' \"$@\"; cat v.conf; } > result; }\n";
    Command::new("bash")
        .args(["-c", &(server.to_owned() + &complete(body))])
        .current_dir(&folder)
        .env_clear()
        .env("PATH", "/usr/bin:/bin")
        .stdin(Stdio::null())
        .output()
        .unwrap();
    std::fs::read_to_string(folder.path().join("result")).unwrap_or_default()
}

/// Returns the same from the interpreter, or its doubt.
fn interpret(body: &str) -> Result<String, String> {
    let command = ["bash", "-c", &complete(body)].map(|word| InputPlace::default().with_text(word));
    let external = ExternalFiles::default();
    let outcome = trace(
        &command,
        ShellVariables::default(),
        &mut ContainerFiles::new(ContainerImage::new("bash", false), &external),
    );
    let mut result = String::new();
    for server in outcome.servers {
        result.extend(
            server.command[1..]
                .iter()
                .map(|word| format!("<{}>", word.text)),
        );
        result += &server.files.read("v.conf").unwrap_or_default().concat();
    }
    outcome.doubt.map_or(Ok(result), |doubt| Err(doubt.text))
}

fn scripts() -> impl Strategy<Value = String> {
    let line_of = |text: &'static str| select(Vec::from_iter(text.lines()));
    let command = prop_oneof![12 => line_of(SUBSET), 1 => line_of(OTHERS)];
    let statement = command
        .prop_map(str::to_owned)
        .prop_recursive(3, 8, 2, |inner| {
            (select(&COMPOUNDS[..]), inner.clone(), inner)
                .prop_map(|(form, first, second)| form.replace("@1", &first).replace("@2", &second))
        });
    prop::collection::vec(statement, 1..5).prop_map(|statements| statements.join("\n"))
}

#[test]
fn each_construct_of_the_subset_gives_the_result_of_bash_without_a_doubt() {
    let compounds = COMPOUNDS.map(|form| form.replace("@1", "A=2").replace("@2", "B=$A"));
    for body in SUBSET.lines().chain(compounds.iter().map(String::as_str)) {
        assert_eq!(interpret(body), Ok(run_in_bash(body)), "{body}");
    }
}

#[test]
fn a_guess_raises_a_doubt_only_if_it_reaches_the_server() {
    let wait = "N=0; until nc -z db 6379; do N=$((N + 1)); echo $(date) $N; sleep 1; done";
    assert_eq!(interpret(wait), interpret(""));
    assert!(interpret(&format!("{wait}; A=$N")).is_err());
}

proptest! {
    #[test]
    #[ignore = "large: compares hundreds of generated scripts with Bash"]
    fn a_result_without_a_doubt_is_that_of_bash(body in scripts()) {
        if let Ok(result) = interpret(&body) {
            prop_assert_eq!(result, run_in_bash(&body), "{}", body);
        }
    }
}
