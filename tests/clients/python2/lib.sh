# shellcheck shell=bash
# Sourced by the clients that need Python 2.7, after ../lib.sh. They share one environment, which micromamba installs from conda-forge.
# Gives `python2 FILE ARGUMENT...`.
home=${home%/*}/python-2.7

python2_environment() { # PACKAGE...
  command -v micromamba || { echo "Python 2.7 is installed with micromamba, which is not on the PATH"; return 1; }
  micromamba create --yes --quiet --prefix "$PWD/env" --channel conda-forge python=2.7 pip python-snappy=0.5.4
  env/bin/python -m pip install --quiet "$@"
}
python2() { PYTHONPATH=${clients:?}/python2 "$home/env/bin/python" "$@"; }

install python2_environment kafka-python==1.3.1 pykafka==2.8.0 lz4==2.2.1 lz4tools==1.3.1.2 xxhash==1.4.4
