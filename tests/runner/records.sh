# shellcheck shell=bash
# Sourced by judge.sh. Records each pass of a check under a key, so that `tests/run all` runs only what has no record.
#
# A check is PART: or PART:NAME, as in tiers.txt. Its key is a digest of the Rust toolchain and of its input files in the working tree,
# whether they are committed or not. inputs.txt says which files those are. A binary is no input, because it contains its commit.

: "${logs:?}" "${scratch:?}" "${ran:?}"

records=${logs%/*}/test-passes # a file for each pass, named by its key
declare -gA keys=()            # by check; empty in a run that records nothing
check=''                       # the check that `judge` is running a step of
# These read the whole tree.
lint_checks=(format: tiers: lint: scripts: dependencies: cargo:tidy cargo:links cargo:setting-names)

# The caller's variables that change what is tested. This must run before the runner exports its own.
overrides=$(compgen -e | grep -E '^(JACKDAW|CHAOS|PROPTEST)_|SEEDS?$|^(AGAINST|KAFKA_ALONE|ON_KAFKA|RESTORES)$' |
  grep -vxE 'JACKDAW_(PROFILE|SKIP_NOTHING)' | xargs)

toolchain() { rustc -vV && env | sed -nE '/^(CARGO_PROFILE_[A-Z_]*|CARGO_BUILD_TARGET|[A-Z_]*RUSTFLAGS)=/p' | LC_ALL=C sort; }

input_rules() { # PATTERN CHECK..., a line each
  local pattern program subset
  table inputs
  program_sources | while read -r pattern program; do
    printf '%s cargo:%s' "$pattern" "$program"
    # shellcheck disable=SC2154 # programs.sh sets it
    for subset in "${!subsets[@]}"; do [[ ${subsets[$subset]} != "$program "* ]] || printf ' cargo:%s' "$subset"; done
    echo
  done
}

# These print lines of PATH<TAB>FACT. They ignore errors, because Git also lists deleted files, and a link may point to a directory.
for_files() { # CMD...
  git -c safe.directory='*' ls-files -z --cached --others --exclude-standard | LC_ALL=C sort -zu | xargs -0 "$@" -- 2>/dev/null || true
}
file_times() { for_files stat --printf '%n\t%A %s %.9Y\n'; }
file_contents() {
  QUOTING_STYLE=literal for_files stat --printf '%n\t%A %N\n'
  for_files sha256sum | awk '{print substr($0, 67) "\t" $1}'
}

digests() { # prints DIGEST CHECK for each check, from the lines of PATH<TAB>FACT in its input that concern the check
  local directory name common
  directory=$(mktemp -d -p "$scratch") && mkdir "$directory/checks" || return
  awk -v directory="$directory" -v lints="${lint_checks[*]}" '
    function regex(pattern) {gsub(/[.+]/, "[&]", pattern); gsub(/\*/, ".*", pattern); return "^" pattern "$"}
    function add(list,    names, i) {for (i = split(list, names, " "); i > 0; i--) print >(directory "/checks/" names[i])}
    FILENAME ~ /\/checks$/ {checks[$0]; next}
    FILENAME ~ /\/rules$/ {
      patterns[++rules] = regex($1)
      prefixes[rules] = $1; sub(/\*.*/, "", prefixes[rules])
      for (i = 2; i <= NF; i++) for (name in checks) if (name ~ regex($i)) readers[rules] = readers[rules] " " name
      next
    }
    {
      path = substr($0, 1, index($0, "\t") - 1)
      is_listed = 0
      for (rule = 1; rule <= rules; rule++) {
        if (substr(path, 1, length(prefixes[rule])) == prefixes[rule] && path ~ patterns[rule]) {is_listed = 1; add(readers[rule])}
      }
      if (is_listed) add(lints); else print >(directory "/common")
    }' "$scratch/checks" "$scratch/rules" - || return
  common=$(cat "$scratch/toolchain" "$directory/common" | sha256sum) || return
  while read -r name; do echo "$name $common" >>"$directory/checks/$name"; done <"$scratch/checks"
  (cd "$directory/checks" && xargs sha256sum <"$scratch/checks") && rm -r "$directory"
}

compute_keys() { # before anything is built; fails if the inputs cannot be listed
  local all key name
  [[ -z $overrides ]] || return 0
  recorded_checks >"$scratch/checks" && input_rules >"$scratch/rules" && toolchain >"$scratch/toolchain" || return
  file_times >"$scratch/file-times"
  [[ -s $scratch/file-times ]] || return
  all=$(file_contents | digests) || return
  while read -r key name; do keys[$name]=$key; done <<<"$all"
}

# It compares modification times, so that an edit also counts if it was undone after a compiler had read it.
is_unchanged() { # CHECK: its inputs, since `compute_keys`
  local before now
  toolchain | cmp -s - "$scratch/toolchain" || return
  now=$(file_times)
  [[ $now != "$(<"$scratch/file-times")" ]] || return 0
  before=$(digests <"$scratch/file-times" | awk -v name="$1" '$2 == name')
  [[ -n $before && $before == "$(digests <<<"$now" | awk -v name="$1" '$2 == name')" ]]
}

has_passed() { # CHECK: it has steps, and each has passed
  local steps step
  steps=$(awk -v name="$1" '$3 == name {print $2}' "$ran")
  for step in $steps; do [[ -e $scratch/passed-$step ]] || return; done
  [[ -n $steps ]]
}
record() { # CHECK: if it has passed
  [[ -n $1 ]] && has_passed "$1" || return 0
  is_unchanged "$1" || { echo "   not recorded: the inputs of $1 changed during the run"; return 0; }
  mkdir -p "$records" && echo "$1" >"$records/${keys[$1]}"
}
revoke_record() { [[ -z $check ]] || rm -f "$records/${keys[$check]}"; } # a failure overrides an earlier pass of the same inputs

as_check() { # CHECK CMD...: CMD runs the whole check. If this run has no key for it, CMD only runs.
  [[ -n ${keys[$1]:-} ]] || { "${@:2}"; return; }
  local check=$1
  "${@:2}"
  record "$1"
}

need_keys() {
  [[ -z $overrides ]] ||
    cannot "Passes are recorded only with the default settings. Unset $overrides, or run \`tests/run\` and \`tests/run extended\`."
  compute_keys || cannot "The inputs of the checks cannot be listed. This needs Rust and a Git checkout."
}
missing_checks() { local name; while read -r name; do [[ -e $records/${keys[$name]} ]] || echo "$name"; done <"$scratch/checks"; }
report_missing() { # for the tree as it is now; fails if a check has no record
  local missing
  need_keys
  mapfile -t missing < <(missing_checks)
  if ((${#missing[@]} == 0)); then printf '\nAll %d checks have passed on this tree.\n' "${#keys[@]}"; return; fi
  printf '\n%d of %d checks have not passed on this tree (shard, part, names):\n' "${#missing[@]}" "${#keys[@]}"
  rows "${missing[@]}" | sed 's/^/   /'
  return 1
}
run_missing() { report_missing || run_checks "$(missing_checks | xargs)"; }
