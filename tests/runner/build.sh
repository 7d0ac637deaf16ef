# shellcheck shell=bash
# Sourced by ../run. Builds the binaries under test and the test programs.
#
# Tests run against the debug binary, unless `on_release` runs them. A JACKDAW_BIN from the caller replaces both binaries.

: "${logs:?}" "${scratch:?}" "${root:?}"

target=${CARGO_TARGET_DIR:-$root/target}
given_binary=${JACKDAW_BIN:-}
# Tests use hard links to the binaries, because a later build with other options replaces cargo's own files.
export JACKDAW_BIN=${given_binary:-$target/tested/debug/jackdaw}
release_binary=${given_binary:-$target/tested/release/jackdaw}
build_limit=3600 # seconds; at its low priority, a build waits for the tests
export MALLOC_CONF=${MALLOC_CONF-thp:always,metadata_thp:always} # for the compiler's jemalloc, which is faster with huge pages

gently() { nice -n 19 ionice -t -c 3 "$@"; }
# For commands that pause brokers with SIGSTOP. In an orphaned process group, as under nohup or CI, the exit of a process in another
# lane can make Linux send SIGHUP and SIGCONT to the whole group.
in_own_session() { setsid --wait "$@"; } # PROGRAM ARGUMENT...
on_release() { JACKDAW_BIN=$release_binary "$@"; } # CMD...

link_binary() { mkdir -p "$target/tested/$1" && ln -f "$target/$1/jackdaw" "$target/tested/$1/jackdaw"; } # PROFILE

build() { # NAME CMD...
  say "$1 (the first build takes minutes; progress is in ${logs#"$root"/}/$1.log)"
  within "$build_limit" judge build "$@"
  succeeded "$1"
}

# All debug builds enable the same features, those of the whole workspace with its dev-dependencies, so they share every library.
compile_broker() { cargo build -p jackdaw -p jackdaw-tests --bin jackdaw --examples && link_binary debug; }
compile_tests() {
  # Without the second command, cargo leaves out the program `kafka`.
  { cargo test --workspace --no-run --message-format json-render-diagnostics &&
    cargo test --workspace --no-run --message-format json-render-diagnostics --test kafka; } >"$scratch/artifacts" &&
    tests/runner/list_programs.py <"$scratch/artifacts" >"$scratch/programs" && link_binary debug
}
compile_release() { [[ -n $given_binary ]] || { cargo build --release && link_binary release; }; }

build_broker() { [[ -n $given_binary ]] || build build-broker compile_broker; }
build_tests() { [[ -s $scratch/programs ]] || build build-tests compile_tests; }
build_release() { build build-release compile_release; }
