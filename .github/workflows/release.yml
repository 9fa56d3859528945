name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read

jobs:
  check:
    uses: ./.github/workflows/check.yml

  build:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    container:
      image: rust:1.100-bookworm
    steps:
      - uses: actions/checkout@v5
      - run: git config --global safe.directory "$PWD"
      - run: scripts/release/changelog "$GITHUB_REF_NAME"
      - run: scripts/release/programs
      - run: scripts/release/packages
      - run: scripts/release/images
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.runner }}
          path: target/dist

  publish:
    needs: [check, build]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
      id-token: write
    steps:
      - uses: actions/checkout@v5
      - uses: mamba-org/setup-micromamba@v2
      - uses: actions/download-artifact@v5
        with:
          path: target/dist
          merge-multiple: true
      - uses: docker/login-action@v3
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - run: scripts/release/charts
      - run: scripts/release/sbom
      - run: scripts/release/sign
      - run: scripts/release/push "ghcr.io/${GITHUB_REPOSITORY_OWNER,,}"
      - run: scripts/release/changelog | gh release create "$GITHUB_REF_NAME" --notes-file - target/dist/*
        env:
          GH_TOKEN: ${{ github.token }}
