# The checks that take hours, or need other software.
name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read

jobs:
  long:
    name: ${{ matrix.part }}
    strategy:
      fail-fast: false
      matrix:
        part: [lints, release, 1/8, 2/8, 3/8, 4/8, 5/8, 6/8, 7/8, 8/8]
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    container: &container
      image: rust:1.100-bookworm
      # The tests make hosts of namespaces. Their Pods need the controllers of the machine's root cgroup.
      options: --privileged --init --cgroupns=host
      volumes: ["/lib/modules:/lib/modules:ro", "/usr/local/lib/android:/android", "/mnt:/mnt"]
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/prepare
      - run: .ci/long ${{ matrix.part }}

  # Forms, upgrades, changes and deletes a cluster with the real release of each distribution.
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
    timeout-minutes: 240
    container: *container
    env:
      DISTRIBUTION: ${{ matrix.distribution }}
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/prepare
      - name: Install skopeo, and add swap for the images that the hosts keep in memory
        if: matrix.distribution == 'rke2'
        run: |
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
      - run: .ci/crate-cache restore target/ci
      - run: scripts/test --long --cargo-profile ci --no-capture "distributions::$DISTRIBUTION"
      - if: ${{ !cancelled() && matrix.distribution == 'k3s' }}
        run: scripts/test --long --cargo-profile ci --ignore-default-filter real_k3s::a_good_commit owner::a_cluster

  # The tests have only a fake nixpkgs, and evaluation cannot tell whether the kernel has a driver.
  example-flake:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
        nixpkgs: [named]
        # Shows a removed option half a year before users meet it.
        include: [{ runner: ubuntu-24.04, nixpkgs: unstable }]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
      - uses: cachix/install-nix-action@v31
      - name: Download the inputs of the example flake
        env:
          NIXPKGS: ${{ matrix.nixpkgs }}
        run: |
          for input in nixpkgs disko; do
            url=$(nix eval --raw --file examples/flake/flake.nix "inputs.$input.url")
            [ "$input $NIXPKGS" != "nixpkgs unstable" ] || url=github:NixOS/nixpkgs/nixos-unstable
            cp -r "$(nix flake prefetch --json "$url" | jq -r .storePath)" "$RUNNER_TEMP/$input"
            echo "NICO_${input^^}=$RUNNER_TEMP/$input" >>"$GITHUB_ENV"
          done
      - name: Evaluate the systems, verify their units, and build the initrd modules and the disko script
        run: sudo --preserve-env=NICO_NIXPKGS,NICO_DISKO env "PATH=$PATH" scripts/check-example --build
      - name: Evaluate every variant of the flake and of the host files that `nico init` generates
        # These tests cover both architectures on any host.
        if: runner.arch == 'X64'
        run: |
          rustup toolchain install 1.100 --profile minimal
          cargo +1.100 test --locked -p nico-enrolment --lib real_nixpkgs -- --ignored

  vm:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v5
      - uses: cachix/install-nix-action@v31
        with:
          enable_kvm: true
      - run: nix flake check --print-build-logs
