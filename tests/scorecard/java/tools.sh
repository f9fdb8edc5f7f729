# shellcheck shell=bash
# Functions for `install`, `build` and `lint`, which run in tests/scorecard.

download() { # FOLDER POM MAVEN-OPTION…
    local inputs
    inputs="$(sha256sum "$2") ${*:3}"
    cmp --silent - "$1/downloaded" <<< "$inputs" && return

    rm -rf "$1"
    if ! mvn --quiet --batch-mode --file "$2" "${@:3}" -DoutputDirectory="$PWD/$1/jars" \
        org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies; then
        echo "!! NO CLIENT LIBRARIES: the dependencies of $2 could not be downloaded"
        exit 77
    fi

    # An archive is valid only if the jars have the date that the simulated machine shows.
    touch --date @1577836800 "$1"/jars/*
    echo "$inputs" > "$1/downloaded"
}

# Lists the jars in a fixed order, which an archive needs and Java's wildcard does not give.
jars() { # FOLDER
    printf '%s\n' "$1"/jars/* | LC_ALL=C sort | paste --serial --delimiters :
}

compile() { # FOLDER DESTINATION SOURCE…
    # Inline concatenation saves generating a class for each expression at run time.
    javac -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC -Xlint:all,-classfile -Werror -proc:none \
        -XDstringConcat=inline -cp "$(jars "$1")" -d "$2" "${@:3}"
}
