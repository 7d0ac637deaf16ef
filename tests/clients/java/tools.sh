# shellcheck shell=bash
# Sourced in an empty folder, after ../lib.sh. Gives `tool NAME ARGUMENT...`, one of Kafka's own tools, all in one process; and what to expect
# of a command's output.
"$clients/java/tool" install
ready
mkfifo ask answer
"$clients/java/tool" serve <ask >answer 2>tools.log &
exec 8>ask 9<answer
tool() { # NAME ARGUMENT...: prints what the tool prints, and ends as it ends
  local status
  (IFS=$'\t'; printf '%s\n' "$PWD/said"$'\t'"$*") >&8
  IFS= read -r -t 60 -u 9 status || { echo "no answer from: $*"; cat tools.log; return 1; } >&2
  cat said
  return "$status"
}
has() { # PATTERN CMD...: it succeeds, and its output has a line of that pattern
  "${@:2}" >output 2>&1 || { echo "${*:2} failed: $(head -c 600 output)" >&2; return 1; }
  grep -qE -- "$1" output || { echo "no '$1' in: $(head -c 600 output)" >&2; return 1; }
}
lacks() { # PATTERN CMD...: it succeeds, and its output has no line of that pattern
  "${@:2}" >output 2>&1 || { echo "${*:2} failed: $(head -c 600 output)" >&2; return 1; }
  ! grep -E -- "$1" output >&2
}
refused() { # PATTERN CMD...: it fails, and says so
  ! "${@:2}" >output 2>&1 || { echo "it succeeded: $(head -c 600 output)" >&2; return 1; }
  grep -qE -- "$1" output || { echo "no '$1' in: $(head -c 600 output)" >&2; return 1; }
}
