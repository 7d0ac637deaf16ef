# shellcheck shell=bash
# Sourced by ../run. Builds the binaries under test and the test programs.
#
# Tests run against the debug binary, unless `on_release` runs them. A JACKDAW_BIN from the caller replaces both binaries.

: "${logs:?}" "${scratch:?}" "${root:?}"

target=${CARGO_TARGET_DIR:-$root/target}
given_binary=${JACKDAW_BIN:-}
# Tests use hard links to the binaries, because a later build with other options replaces cargo's own files.
export JACKDAW_BIN=${given_binary:-$target/tested/debug/jackdaw}
export JACKDAW_PROFILE='' # tests must not use the developer's profile
release_binary=${given_binary:-$target/tested/release/jackdaw}
release_parts=(instructions counts benchmarks chaos long-chaos short-chaos operator simulate packages kubernetes hosts)
release_subsets=(idle memory secure-memory starvation) # they measure the broker's memory or speed

# For commands that pause brokers with SIGSTOP. In an orphaned process group, as under nohup or CI, the exit of a process in another
# lane can make Linux send SIGHUP and SIGCONT to the whole group.
in_own_session() { setsid --wait "$@"; } # PROGRAM ARGUMENT...
on_release() { JACKDAW_BIN=$release_binary "$@"; } # CMD...

link_binary() { mkdir -p "$target/tested/$1" && ln -f "$target/$1/jackdaw" "$target/tested/$1/jackdaw"; } # PROFILE

build() { # NAME CMD...
  say "$1 (the first build takes minutes; progress is in ${logs#"$root"/}/$1.log)"
  judge build "$@"
  succeeded "$1"
}

# The default members and jackdaw-tests enable the same features, so `cargo run` and all of these builds share their libraries.
compile_broker() { cargo build && link_binary debug; }
compile_tests() { # NAME...
  local name programs=() options
  for name; do programs+=("$(program_of "$name")"); done
  options=$(tests/runner/list-programs options "${programs[@]}") || return
  # shellcheck disable=SC2086 # it has several words
  cargo test --no-run --message-format json-render-diagnostics -p jackdaw-tests $options |
    tests/runner/list-programs executables >"$scratch/programs"
}
compile_release() { cargo build --release -p jackdaw && link_binary release; }
# With jackdaw, the libraries have the features of the release build, and are not compiled again.
compile_simulation() { cargo build --release -p jackdaw -p jackdaw-simulation -p jackdaw-simulation-preload; }

build_broker() { [[ -n $given_binary ]] || build build-broker compile_broker; }
build_tests() { (($# == 0)) || build build-tests compile_tests "$@"; } # NAME...
build_release() { [[ -n $given_binary ]] || build build-release compile_release; }

prepare() { # ROW...: installs and compiles what these rows of tiers.txt need, and runs clippy, which is a compiler too
  local row words name programs=() needs=() pids=() pid
  for row; do
    read -ra words <<<"$row"
    case ${words[1]} in
      runner | format | tiers | scripts | model | dependencies) ;;
      lint) needs+=(clippy) ;;
      kafka) needs+=(debug) programs+=(kafka) ;;
      cargo)
        programs+=("${words[@]:2}")
        for name in "${words[@]:2}"; do
          if is_one_of "$name" "${release_subsets[@]}"; then needs+=(release); else needs+=(debug); fi
        done ;;
      *) # The clients that use ZooKeeper need the binary for its bridge.
        if is_one_of "${words[1]}" "${release_parts[@]}"; then needs+=(release)
        elif [[ -z ${AGAINST:-} || $row =~ \ (java-0\.8|pykafka) ]]; then needs+=(debug); fi ;;
    esac
  done
  install_for rows "$@" & pids+=($!)
  # Each build has stretches on one core. Those of one profile cannot overlap, because cargo locks their directory.
  if is_one_of release "${needs[@]}"; then build_release & pids+=($!); fi
  if is_one_of debug "${needs[@]}"; then build_broker || give_up; fi
  build_tests "${programs[@]}" || give_up
  if is_one_of clippy "${needs[@]}"; then as_check lint: lint; fi
  for pid in "${pids[@]}"; do wait "$pid" || give_up; done
}
