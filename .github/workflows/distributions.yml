# Forms, upgrades, changes and deletes a cluster with the real release of each distribution.
name: distributions
on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:
permissions:
  contents: read

jobs:
  real:
    name: ${{ matrix.distribution }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - { distribution: k3s, previous: v1.35.7+k3s1, version: v1.36.3+k3s1 }
          - { distribution: rke2, previous: v1.35.7+rke2r1, version: v1.36.3+rke2r1 }
          - { distribution: k0s, previous: v1.35.7+k0s.0, version: v1.36.3+k0s.2 }
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: rust:1.95-bookworm
      # The tests make hosts of namespaces. Their Pods need the controllers of the machine's root cgroup.
      options: --privileged --init --cgroupns=host --volume /mnt:/mnt
    env:
      DISTRIBUTION: ${{ matrix.distribution }}
    steps:
      - uses: actions/checkout@v5
      - uses: mamba-org/setup-micromamba@v2
      - uses: taiki-e/install-action@nextest
      - run: git config --global safe.directory "$PWD"
      - name: Install skopeo, and add swap for the images that the hosts keep in memory
        if: matrix.distribution == 'rke2'
        run: |
          apt-get update
          apt-get install --yes --no-install-recommends skopeo
          fallocate --length 16G /mnt/nico-swap
          chmod 600 /mnt/nico-swap
          mkswap /mnt/nico-swap
          swapon /mnt/nico-swap
      - name: Download both releases
        shell: bash
        run: |
          .github/download-release "$DISTRIBUTION" ${{ matrix.previous }} /mnt/releases/previous
          .github/download-release "$DISTRIBUTION" ${{ matrix.version }} /mnt/releases/current
          {
            echo "NICO_E2E_${DISTRIBUTION^^}_PREVIOUS=/mnt/releases/previous/$DISTRIBUTION"
            echo "NICO_E2E_${DISTRIBUTION^^}=/mnt/releases/current/$DISTRIBUTION"
          } >>"$GITHUB_ENV"
      - run: scripts/test --long --cargo-profile ci --no-capture "distributions::$DISTRIBUTION"
