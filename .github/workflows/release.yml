# GitHub has not run this workflow yet; see CONTRIBUTING.md. Started by hand on a branch, it creates no draft.
name: release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/run.yml
    with:
      command: tests/run all
      label: all

  build:
    strategy:
      matrix:
        include:
          - runner: ubuntu-24.04
            parts: "" # all of them
          # The chart is the same file on both architectures, and conda-forge has its test's etcd only for x86-64.
          - runner: ubuntu-24.04-arm
            parts: checksums archive debs wheel images
    uses: ./.github/workflows/run.yml
    with:
      command: |
        tests/run
        JACKDAW_BUILD_PROFILE=dist packaging/make release
        tests/packages/release target/packages/release ${{ matrix.parts }}
        tests/runner/debian buildah
        packaging/build-image target/packages/release
      runner: ${{ matrix.runner }}
      label: ${{ matrix.runner }}
      upload-packages: true

  draft:
    if: github.ref_type == 'tag'
    needs: [test, build]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          pattern: packages-*
          path: target/artifacts
      - run: .ci/draft-release "$GITHUB_REF_NAME" target/artifacts/*
        env:
          GH_TOKEN: ${{ github.token }}
