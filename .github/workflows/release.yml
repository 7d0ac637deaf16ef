# GitHub has not run this workflow yet; see CONTRIBUTING.md. Started by hand on a branch, it creates no draft.
name: release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  build:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    uses: ./.github/workflows/run.yml
    with:
      command: |
        tests/run
        JACKDAW_BUILD_PROFILE=dist packaging/make release
        tests/packages/release target/packages/release
      runner: ${{ matrix.runner }}
      label: ${{ matrix.runner }}
      upload-packages: true

  draft:
    if: github.ref_type == 'tag'
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v5
        with:
          pattern: packages-*
          path: target/artifacts
      - run: .ci/draft-release "$GITHUB_REF_NAME" target/artifacts/*
        env:
          GH_TOKEN: ${{ github.token }}
