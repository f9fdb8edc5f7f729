#!/usr/bin/env bash
# Installs the wheel and the archive of .ci/dist as a user would, in an empty folder and without a Rust
# toolchain, and runs a scenario with each.
#
#     tests/system/try_artefacts.sh FOLDER [SERVER]        without SERVER, only on the model
set -euo pipefail

artefacts=$(cd "${1:?usage: tests/system/try_artefacts.sh FOLDER [SERVER]}" && pwd)
server=${2:+$(realpath "$2")}
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

(cd "$artefacts" && shasum -a 256 --check ./*.sha256)
cd "$scratch"
mkdir archive empty servers
python3 -m venv wheel
PATH=$scratch/wheel/bin pip install --quiet --no-index --find-links "$artefacts" rebound-valkey
tar -xzf "$artefacts"/rebound-*-*-*.tar.gz -C archive --strip-components 1
ls archive/{LICENSE-{APACHE,MIT,THIRD-PARTY},completions/rebound.bash,man/man1/rebound-run.1}
cmp archive/rebound wheel/bin/rebound
if [ "$(uname)" = Linux ]; then
    readelf --dynamic --section-headers archive/rebound > headers
    if grep -E 'RPATH|RUNPATH|\.symtab' headers; then
        echo "the binary must be stripped, and must name no folder of the machine that built it" >&2
        exit 1
    fi
fi
[ -z "$server" ] || ln -s "$server" servers/valkey-server

expect() { # FOLDER EXIT_CODE HEADLINE [OPTION…]
    local code=0
    (cd empty && env -i PATH="$scratch/$1:$scratch/servers" rebound run handover-slow "${@:4}") \
        > output || code=$?
    if [ "$code" -ne "$2" ] || ! grep "^handover-slow under $3" output; then
        cat output
        echo "$1/rebound exited with $code; expected $2 and \"$3\"" >&2
        exit 1
    fi
}

for folder in archive wheel/bin; do
    expect "$folder" 1 '8.0.0-rc1, seed 1: flagged'
    [ -z "$server" ] || expect "$folder" 0 'valkey-.*: clean' --server valkey-server
done
