name: Nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  nightly:
    runs-on: ubuntu-24.04
    strategy:
      fail-fast: false
      matrix: # one job may take six hours at most
        steps: [vuln portable engines sim fuzz arm64 wazero, storms, availability soak, race undo large s3 systemd]
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: sudo apt-get update && sudo apt-get install -y qemu-user-static keepalived nftables ufw debootstrap qemu-system-x86
      - uses: mamba-org/setup-micromamba@v2
        with:
          environment-name: tools
          create-args: seaweedfs
      - run: sudo ln -s "$MAMBA_ROOT_PREFIX/envs/tools/bin/weed" /usr/local/bin/
      - uses: ./.github/actions/as-root
        with:
          run: make nightly STEPS='${{ matrix.steps }}'
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: logs-${{ strategy.job-index }}
          path: bin/nightly
