# shellcheck shell=bash
# Sourced by judge.sh. Decides whether a failure reports lost, corrupt or duplicated data. Such a failure is never retried.
#
# It matches names of test programs and these codes, never the wording of a message:
#
#   [DATA_LOSS]   in any output: the message reports a loss (tests/cargo/support/src/lib.rs, tools/chaos/src/run/report/loss.rs)
#   [INTEGRITY]   in the name of a client's check: the check compares what was acknowledged with what was read
#   [READBACK]    the same, but its failure is no loss if a [TRANSFER] check failed too
#   [TRANSFER]    the check produces or consumes the records that [READBACK] compares

: "${logs:?}" "${scratch:?}"

reports_loss() { grep -qF '[DATA_LOSS]' "$1"; } # LOG
check_failed() { grep -q "^FAIL .*\[$1\]" "$2"; } # CODE LOG
has_loss_codes() { grep -qF '[READBACK]' "$1" && grep -qF '[TRANSFER]' "$1"; } # LOG of a client

is_loss() { # KIND NAME of something that failed
  local log=$logs/$2.log
  case $1:$2 in
    real-data:*) return 0 ;;
    # These store records, kill brokers, cut the power, or read our files with Kafka's tools. A timeout alone is no loss.
    cargo:test-storage | cargo:test-unit-storage | cargo:test-crash | cargo:test-disks | cargo:test-sim | cargo:test-dump_log)
      [[ ! -e $scratch/hung-$2 ]] || grep -q '^test .* FAILED$' "$log" ;;
    cargo:*) reports_loss "$log" || failed_tests "$log" | grep -qE '^(upgrade|simulation)::' ;;
    chaos:* | operator:* | short:* | simulation:*) reports_loss "$log" ;;
    client:* | scenario:*)
      reports_loss "$log" || check_failed INTEGRITY "$log" || { check_failed READBACK "$log" && ! check_failed TRANSFER "$log"; } ;;
    *) return 1 ;;
  esac
}
