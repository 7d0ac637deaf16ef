# shellcheck shell=bash
# Sourced by the kafka-python folders: installs the version in the folder's name. Gives `program FILE ARGUMENT...`, which runs one of the
# programs here on it.
build() { # VERSION
  local python
  if [[ $1 == 1.* ]]; then # it cannot be imported by Python 3.12 or later
    python=$("$clients/conda-package" python 3.11 python3)
    PATH=${python%/*}:$PATH
  fi
  venv "kafka-python==$1" lz4 python-snappy zstandard crc32c
}
program() { PYTHONPATH=$clients/python "$home/bin/python" "$clients/kafka-python/$1" "${@:2}"; }
install build "${name##*-}"
ready
