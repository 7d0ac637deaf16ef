# shellcheck shell=bash
# Sourced by scenarios that compare the output of Kafka's tools with a recording from Apache Kafka. A recording is a list of steps: a line
# `$ COMMAND`, followed by the command's output. The scenario defines `output_of COMMAND`, which runs a command and prints its step.

is_read_only() { [[ $1 == *--list* || $1 == *--describe* ]]; } # COMMAND

record_steps() { # RECORDING: runs its commands and rewrites it
  local command
  sed -n 's/^\$ //p' "$1" | while read -r command; do
    output_of "$command"
    is_read_only "$command" || sleep 1 # Kafka applies some changes after it has responded.
  done | tee recording.new
  cp recording.new "$1"
}

as_on_kafka() { # STEP: retries a read-only command for $RETRY_SECONDS, because the node that responds may not have applied the last change yet
  local command until=$((SECONDS + ${RETRY_SECONDS:-20}))
  command=$(sed -n '1s/^\$ //p' "$1")
  until output_of "$command" >now; diff "$1" now >difference; do
    if ! is_read_only "$command" || ((SECONDS >= until)); then cat difference >&2; return 1; fi
    sleep 0.2
  done
}

check_steps() { # RECORDING
  local step
  awk '/^\$ / {n++} {print >sprintf("step-%03d", n)}' "$1"
  for step in step-*; do check "$(sed -n '1s/^\$ //p' "$step")" as_on_kafka "$step"; done
}
