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
      volumes:
        - /dev:/dev
        - /tmp
        - /usr/local/lib/android:/unused/android
        - /usr/local/.ghcup:/unused/haskell
        - /usr/share/dotnet:/unused/dotnet
        - /usr/share/swift:/unused/swift
    env:
      CARGO_INCREMENTAL: 0
      JACKDAW_SKIP_NOTHING: 1
    defaults:
      run:
        shell: bash
    steps:
      # GitHub guarantees only 14 GB, which the debug build alone can fill.
      - name: Free the disk space of the runner's SDKs
        if: runner.environment == 'github-hosted'
        run: find /unused -mindepth 2 -delete && df -h .
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the rolling upgrades build released commits
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - id: versions
        run: .ci/prepare-container
      # These three install builds that run on any current Linux.
      - uses: actions/setup-node@v7
        with:
          node-version: ${{ steps.versions.outputs.nodejs }}
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: ${{ steps.versions.outputs.jdk }}
      - uses: actions/setup-go@v7
        with:
          go-version: ${{ steps.versions.outputs.go }}
          cache: false
      - run: ${{ inputs.command }}
        timeout-minutes: 340 # GitHub cancels a job after six hours, and then uploads no logs
      - if: inputs.upload-packages
        uses: actions/upload-artifact@v7
        with:
          name: packages-${{ inputs.label }}
          path: target/packages/release
          if-no-files-found: error
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs-${{ inputs.label }}
          path: target/test-logs/*.log
          overwrite: true
