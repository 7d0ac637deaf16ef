# shellcheck shell=bash
# Sourced by ../run. Installs whatever the parts need before any of them is judged: programs by apt, clients, suites and Kafka's jars
# by the registries' own tools. What an installer prints is in $logs/install-PART.log or beside what it installs, never in a test's output.

programs() { # what must be there, with its Debian package if it is missing
  local program missing=()
  local -A package=([cargo]=cargo [python3]=python3 [node]=nodejs [npm]=npm [go]=golang [java]=default-jdk-headless [mvn]=maven [kcat]=kcat
    [cc]=build-essential [make]=build-essential [mkfs.ext4]=e2fsprogs [mkfs.xfs]=xfsprogs [findmnt]=util-linux [ps]=procps [ip]=iproute2
    [unshare]=util-linux [valgrind]=valgrind)
  for program in "${!package[@]}"; do command -v "$program" >/dev/null || missing+=("${package[$program]}"); done
  python3 -c 'import ensurepip' 2>/dev/null || missing+=(python3-venv)
  [[ $1 != chaos && $1 != all ]] || compgen -G '/usr/lib/*/faketime/libfaketimeMT.so.1' >/dev/null || missing+=(libfaketime)
  ((${#missing[@]})) || return 0
  say "what the tests need: ${missing[*]}"
  tests/runner/debian "${missing[@]}" || give_up
}

installers() { # PART [NAME...]: a command a line; each does nothing where it was done before
  local name part=$1 tools='tests/clients/java/tool 4.3.1 install'
  shift
  case $part in
    cargo) printf '%s\n' "$tools" 'benches/peers/kafka install 4.3.1' ;;
    kafka) printf '%s\n' "$tools" 'benches/peers/kafka install 4.3.1' 'benches/peers/kafka install 2.8.2' ;;
    clients | suites)
      (($#)) || mapfile -t names < <(names "$part")
      for name in "${@:-${names[@]}}"; do echo "tests/$part/$name/run install"; done ;;
    secure)
      (($#)) || mapfile -t names < <(names clients secure)
      for name in "${@:-${names[@]}}"; do echo "tests/clients/$name/secure install"; done ;;
    misuse | real-data) echo "tests/$part/run install" ;;
    benchmarks) printf '%s\n' 'benches/peers/kafka install 4.3.1' 'tests/clients/confluent-kafka/run install' ;;
    cluster) echo "$tools"; for name in tests/clients/*/{ride,run}; do echo "$name install"; done ;;
    chaos) echo 'tests/clients/confluent-kafka/run install' ;;
    all) for part in chaos cargo kafka benchmarks clients secure cluster real-data misuse; do installers $part; done ;; # suites: later
  esac
}

install_for() { # PART [NAME...]: what fails here is tried again by who needs it, and judged there
  local log=$logs/install-$1.log
  installers "$@" | awk '!seen[$0]++' |
    JACKDAW_BIN=none nice -n 19 xargs -r -P 3 -d '\n' -n 1 bash -c '$0 </dev/null || echo "not installed: $0"' >"$log" 2>&1
  sed -n 's/^not installed: /   &/p' "$log"
}
