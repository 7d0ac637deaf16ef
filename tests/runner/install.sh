# shellcheck shell=bash
# Sourced by ../run. Installs whatever the parts need before any of them is judged: programs by apt, clients, suites and Kafka's jars
# by the registries' own tools. What an installer prints is in $logs/install.log or beside what it installs, never in a test's output.
# The toolchains of toolchains.txt are only checked.

toolchains=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)/toolchains.txt
absent=()               # the packages that the gate lacks, and cannot install
declare -gA unusable=() # for each toolchain that is missing or too old, the cause and the fix

need() { # TIER or PART [NAME...]: installs missing programs if it can; otherwise ends the run, or skips parts of the gate
  local name wanted=(cc git ps flock setsid) missing=()
  local -A package=([cc]=build-essential [make]=build-essential [mkfs.ext4]=e2fsprogs [mkfs.xfs]=xfsprogs [findmnt]=util-linux
    [flock]=util-linux [setsid]=util-linux [unshare]=util-linux [ps]=procps [ip]=iproute2 [nc.openbsd]=netcat-openbsd [perf]=linux-perf)
  command -v cargo >/dev/null || cannot "Rust 1.100 or later is missing. Install it with rustup."
  case $1 in
    runner | format | tiers | lint | dependencies) wanted+=(python3) ;;
    gate) wanted+=(python3 nodejs jdk maven) ;;
    programs) wanted+=(python3 curl) ;;
    model) wanted+=(python3) ;;
    operator | simulate) wanted+=(python3) ;;
    scripts) wanted+=(python3 shellcheck jdk maven go) ;;
    examples) wanted+=(python3 jdk maven) ;;
    instructions) wanted+=(python3 valgrind) ;;
    counts) wanted+=(python3 valgrind perf) ;;
    clients | secure | suites | real-data | misuse | scenarios | kafka) wanted+=(python3 nodejs jdk maven go kcat make) ;;
    *) wanted+=(python3 nodejs jdk maven go kcat make mkfs.ext4 mkfs.xfs findmnt ip unshare valgrind curl openssl) ;;
  esac
  [[ $1 != extended && $1 != model ]] || wanted+=(spin)
  [[ $1 != extended && $1 != soak && $1 != benchmarks ]] || wanted+=(perf)
  [[ $1 != scenarios ]] || wanted+=(curl openssl)
  [[ $1 != suites ]] || wanted+=(ip unshare)
  [[ $1 != extended && $1 != scenarios ]] || wanted+=(chromium)
  [[ $1 != extended && $1 != packages ]] || wanted+=(busybox nc.openbsd)
  if [[ $1 == soak || $1 == examples ]] && ! command -v initdb >/dev/null; then
    compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || missing+=(postgresql)
  fi
  case $1 in
    gate) cargo fmt --version &>/dev/null || rustup component add rustfmt || cannot "rustfmt is missing. Add it to the Rust toolchain." ;;
    extended | soak | packages | hosts) ((EUID == 0)) || cannot "tests/run $1 needs root, for loop devices, namespaces and chroot." ;;&
    extended)
      wanted+=(shellcheck)
      cargo clippy --version &>/dev/null || rustup component add clippy || cannot "clippy is missing. Add it to the Rust toolchain." ;;
  esac
  if [[ $1 =~ ^(extended|soak|scenarios|cargo|.*chaos)$ || " ${*:2} " == *" cluster "* ]]; then
    compgen -G '/usr/lib/*/faketime/libfaketimeMT.so.1' >/dev/null || missing+=(libfaketime)
  fi
  if [[ $1 == extended || $1 == cargo || " ${*:2} " == *" cluster "* ]]; then wanted+=(prometheus); fi
  if [[ $1 == soak || " ${*:2} " == *" availability "* ]]; then wanted+=(rsync mkfs.ext4 unshare); fi
  [[ ${*:2} != *gray-failures* && ${*:2} != *production-day* ]] || wanted+=(ip unshare mkfs.ext4)
  for name in "${wanted[@]}"; do
    if grep -q "^$name " "$toolchains"; then check_toolchain "$name"
    elif ! command -v "$name" >/dev/null; then missing+=("${package[$name]:-$name}"); fi
  done
  [[ -v unusable[python3] ]] || python3 -c 'import ensurepip' 2>/dev/null || missing+=(python3-venv)
  if ((${#unusable[@]})); then
    may_skip "$1" || cannot "tests/run $1 needs toolchains that it does not install."$'\n'"$(how_to_install)"
    how_to_install >&2
  fi
  ((${#missing[@]})) || return 0
  if ((EUID != 0)) || ! command -v apt-get >/dev/null; then
    # The Rust tests need none of these.
    if may_skip "$1" && [[ " ${missing[*]} " != *\ @(build-essential|git|procps|util-linux)\ * ]]; then
      absent+=("${missing[@]}")
      return
    fi
    cannot "tests/run $1 needs programs that it cannot install here. On Debian or Ubuntu: sudo apt-get install ${missing[*]}"
  fi
  say "installing ${missing[*]}"
  tests/runner/debian "${missing[@]}" || give_up
}
may_skip() { [[ $1 == gate && -z ${JACKDAW_SKIP_NOTHING:-} ]]; } # TIER or PART

check_toolchain() { # TOOLCHAIN: adds it to `unusable` if one of its programs is missing, fails or is too old
  local program argument required source problem
  while read -r _ program argument required source; do
    problem=$(version_problem "$program" "$argument" "$required")
    [[ -n $problem ]] || continue
    unusable[$1]="The tests need $program $required or later, but $problem. Install $source."
    return
  done < <(grep "^$1 " "$toolchains")
}
version_problem() { # PROGRAM ARGUMENT REQUIRED: prints nothing if the program reports that version or a later one
  local path output version='(^| |v|go)([0-9]+(\.[0-9]+)*)'
  if ! path=$(command -v "$1"); then
    echo "it is not on the PATH"
  elif ! output=$("$1" "$2" 2>/dev/null </dev/null) || [[ ! $output =~ $version ]]; then
    echo "'$path $2' reports no version"
  elif ! printf '%s\n' "$3" "${BASH_REMATCH[2]}" | sort --version-sort --check=quiet; then
    echo "$path is version ${BASH_REMATCH[2]}"
  fi
}
how_to_install() { # the toolchains that are unusable, and the packages that are absent
  ((${#unusable[@]} == 0)) || printf '%s\n' "${unusable[@]}" | sort
  ((${#absent[@]} == 0)) || echo "On Debian or Ubuntu: sudo apt-get install ${absent[*]}"
}
can_run() { # CHECK: of the gate, without the toolchains that are unusable and the packages that are absent
  local name names
  case $1 in
    runner) names=(python3) ;;
    confluent-kafka) names=(python3 python3-venv) ;;
    java-*) names=(python3 jdk maven) ;;
    kafkajs) names=(python3 nodejs) ;;
    *) return 0 ;;
  esac
  for name in "${names[@]}"; do [[ " ${!unusable[*]} ${absent[*]} " != *" $name "* ]] || return 1; done
}
cannot() { echo "$1" >&2; give_up; }

installers() { # PART [NAME...]: a command a line; each does nothing where it was done before
  local name words part=$1 tools='tests/clients/java/tool install'
  shift
  case $part in
    rows) for name; do read -ra words <<<"$name"; installers "${words[@]:1}"; done ;;
    cargo)
      for name; do
        case $name in
          dump_log | pages) printf '%s\n' "$tools" 'benches/peers/kafka install' ;;
          kafka | zookeeper) installers "$name" ;;
          cluster) echo tests/clients/seaweedfs ;;
        esac
      done ;;
    kafka) printf '%s\n' "$tools" 'benches/peers/kafka install'{,' 3.9.1',' 2.8.2'} ;;
    zookeeper) printf '%s\n' 'tests/clients/zookeeper install' 'benches/peers/kafka install 2.8.2' ;;
    clients)
      (($#)) || mapfile -t names < <(default_clients)
      for name in "${@:-${names[@]}}"; do echo "tests/clients/$name/run install"; done ;;
    suites)
      (($#)) || mapfile -t names < <(names suites)
      for name in "${@:-${names[@]}}"; do echo "tests/suites/$name/run install"; done ;;
    secure)
      (($#)) || mapfile -t names < <(names clients secure)
      for name in "${@:-${names[@]}}"; do echo "tests/clients/$name/secure install"; done ;;
    misuse | real-data) echo "tests/$part/run install" ;;
    benchmarks) printf '%s\n' 'benches/peers/kafka install' 'tests/clients/confluent-kafka/run install' ;;
    scenarios) for name in "${@:-default}"; do scenario_installers "$name"; done ;;
    examples)
      for name in ${*:-$(all_examples)}; do echo "tests/examples/run $name install"; done ;;
    *chaos) echo 'tests/clients/confluent-kafka/run install' ;;
    hosts) printf '%s\n' tests/hosts/{install,'arm64 install'} 'tests/scenarios/released-build edad180f' ;;
    soak) for name; do soak_installers "$name"; done ;;
  esac
}
soak_installers() { # STAGE
  case $1 in
    faults) installers chaos; installers benchmarks; installers scenarios ;;
    availability) installers scenarios gray-failures ;;
    clients)
      installers scenarios default "${soak_scenarios[@]}"
      installers suites "${soak_suites[@]}"
      installers examples "${soak_examples[@]}" ;;
    kafka) installers suites kafka ;;
  esac
}
scenario_installers() { # NAME
  local name
  case $1 in
    cross-read) installers clients "${old_clients[@]}" java-4.3.1 ;;
    console) echo 'tests/scenarios/console install' ;;
    restore-from-*) echo "tests/clients/${1#restore-from-}" ;;
    kerberos) echo 'tests/scenarios/kerberos install' ;;
    schema-registry) echo 'tests/scenarios/schema-registry install' ;;
    avro-verdicts) echo 'tests/clients/avro/verdicts install' ;;
    first-mirror-maker) echo 'benches/peers/kafka install 2.8.2' ;;
    migration) echo 'benches/peers/kafka install' ;;
    migration-from-2.8) printf '%s\n' 'benches/peers/kafka install'{,' 2.8.2'} ;;
    client-telemetry) echo 'tests/clients/java/tool install'; installers clients confluent-kafka ;;
    gray-failures*) echo 'tests/clients/java/tool install'; installers clients confluent-kafka kafkajs ;;
    production-day*) installers clients confluent-kafka ;;
    handover) printf 'tests/clients/%s/defaults install\n' sarama-1.63.0 kafka-python-{1.4.7,3.0.13} ;;
    producer-per-message) installers clients kafka-python-1.3.1 ;;
    emulated-tools | tiered-history | undelete) echo 'tests/clients/java/tool install' ;;
    streams-restore*) printf 'tests/clients/%s install\n' streams-and-connect-4.3.1/workload java/tool ;;
    group-tools) printf '%s\n' 'tests/clients/java/tool install' 'benches/peers/kafka install' ;;
    rolling-upgrade*)
      echo "tests/scenarios/released-build${1#rolling-upgrade}" | tr + ' '
      printf 'tests/clients/%s/workload install\n' java-4.3.1 confluent-kafka franz-go ;;
    group-failover)
      printf 'tests/clients/%s/workload install\n' java-4.4.0 streams-4.4.0 streams-and-connect-4.3.1 confluent-kafka franz-go ;;
    *)
      for name in console handover kerberos schema-registry avro-verdicts; do scenario_installers "$name"; done
      echo 'tests/clients/java/tool install'
      for name in $(names clients workload | except "${soak_clients[@]}" streams-4.4.0); do echo "tests/clients/$name/workload install"; done
      for name in $(names clients | except "${old_clients[@]}" "${soak_clients[@]}"); do installers clients "$name"; done ;;
  esac
}

install_each() { # PART [NAME...]: a failed installation is retried, and judged, by the test that needs it
  installers "$@" | unique | awk -v skip="${JACKDAW_WITHOUT_RUST_CLIENT:-}" '!(skip && /rust-rdkafka/)' |
    JACKDAW_BIN=none nice -n 10 xargs -r -P 3 -d '\n' -n 1 bash -c '$0 </dev/null || echo "not installed: $0"'
}
install_for() { # PART [NAME...]
  within 3600 judge install install install_each "$@"
  sed -n 's/^not installed: /   &/p' "$logs/install.log"
}
