# GitHub has not run this workflow yet; see CONTRIBUTING.md.
name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  advisories:
    uses: ./.github/workflows/run.yml
    with:
      command: .ci/advisories
      label: advisories

  arm64:
    uses: ./.github/workflows/run.yml
    with:
      command: tests/run
      runner: ubuntu-24.04-arm
      label: arm64

  all:
    uses: ./.github/workflows/run.yml
    with:
      command: tests/run all
      label: all

  # One job for each stage, because a job may take six hours.
  soak:
    strategy:
      fail-fast: false
      matrix:
        stage: [faults, availability, simulation, operator, clients, kubernetes, profiles, kafka]
    uses: ./.github/workflows/run.yml
    with:
      command: tests/run soak ${{ matrix.stage }}
      label: soak-${{ matrix.stage }}
