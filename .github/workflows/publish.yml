# GitHub has not run this workflow yet; see CONTRIBUTING.md. It pushes the files of the draft that release.yml has created.
name: publish

on:
  release:
    types: [published]

permissions:
  contents: read
  packages: write

jobs:
  publish:
    runs-on: ubuntu-24.04 # it has Buildah, Helm and gh
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: gh release download "$GITHUB_REF_NAME" --dir target/artifacts
        env:
          GH_TOKEN: ${{ github.token }}
      - run: packaging/publish "$GITHUB_REF_NAME" target/artifacts "ghcr.io/$GITHUB_REPOSITORY"
        env:
          REGISTRY_USER: ${{ github.actor }}
          REGISTRY_PASSWORD: ${{ github.token }}
