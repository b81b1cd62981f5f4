name: Run as root
description: Installs Go and Node.js, and runs a command as root, because the tests create networks, disks and users.

inputs:
  run:
    description: The command line.
    required: true

runs:
  using: composite
  steps:
    - uses: actions/setup-go@v6
      with:
        go-version-file: go.mod
        cache: false # root has caches of its own
    - uses: actions/setup-node@v5
      with:
        node-version: 26
    - shell: bash
      env:
        COMMAND: ${{ inputs.run }}
      run: |
        rustup target add wasm32-wasip1
        sudo git config --system --add safe.directory '*'
        sudo env CI=true "PATH=$PATH" "RUSTUP_HOME=$HOME/.rustup" bash -c "$COMMAND"
