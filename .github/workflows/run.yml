# The job that the other workflows share. It runs our scripts as root on Debian 12, where they install what else they need.
name: run

on:
  workflow_call:
    inputs:
      command:
        type: string
        required: true
      runner:
        type: string
        default: ubuntu-24.04
      label:
        description: Names the job's artifacts
        type: string
        required: true
      upload-packages:
        type: boolean
        default: false

permissions:
  contents: read

jobs:
  run:
    runs-on: ${{ inputs.runner }}
    container:
      image: rust:1.100-bookworm
      # The tests create namespaces, loop devices, and overlay mounts in /tmp.
      options: --privileged --init
      volumes: ["/dev:/dev", "/tmp"]
    env:
      CARGO_INCREMENTAL: 0
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the rolling upgrade builds a released commit
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: actions/setup-python@v6
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/prepare-container
      - run: ${{ inputs.command }}
      - if: inputs.upload-packages
        uses: actions/upload-artifact@v4
        with:
          name: packages-${{ inputs.label }}
          path: target/packages/release
          if-no-files-found: error
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ inputs.label }}
          path: target/test-logs/*.log
          overwrite: true
