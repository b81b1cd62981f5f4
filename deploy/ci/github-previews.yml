# Copy this file to .github/workflows/previews.yml, and set APP below. It deploys a preview for each
# pull request, and removes it when the pull request is closed.
#
# In the settings of the repository, add:
#   variable WASMATRIX_ADDR         the address of any node
#   variable CLUSTER_VERSION        the version of your cluster, such as v1.2.3
#   secret CLUSTER_PREVIEW_TOKEN    from `wasmatrix token create --previews APP`
#
# If the nodes are on a private network, as after `cluster up`, also add these. docs/guide/ci.md has the steps.
#   variable CLUSTER_SSH            USER@HOST for ssh, on that node's host
#   variable CLUSTER_KNOWN_HOSTS    the line of known_hosts for that host
#   secret CLUSTER_SSH_KEY          the private key of that user
#
# The log has the preview's URL, but not its password. Reviewers get that on their own machines, with
# `wasmatrix app preview-password APP NUMBER`.
name: previews

on:
  pull_request:
    types: [opened, reopened, synchronize, closed]

permissions:
  contents: read

concurrency: preview-${{ github.event.number }}

env:
  APP: shop
  NUMBER: ${{ github.event.number }}
  WASMATRIX_ADDR: ${{ vars.WASMATRIX_ADDR }}
  CLUSTER_VERSION: ${{ vars.CLUSTER_VERSION }}
  CLUSTER_SSH: ${{ vars.CLUSTER_SSH }}
  CLUSTER_KNOWN_HOSTS: ${{ vars.CLUSTER_KNOWN_HOSTS }}

jobs:
  preview:
    # Pull requests from forks and from Dependabot get no secrets.
    if: github.event.pull_request.head.repo.full_name == github.repository && github.actor != 'dependabot[bot]'
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v5
        if: github.event.action != 'closed'
      - uses: actions/setup-go@v6
        with:
          go-version: stable
      - uses: actions/setup-node@v6
        with:
          node-version: lts/*
          package-manager-cache: false
      - run: go install "github.com/wasmatrix/wasmatrix@$CLUSTER_VERSION"
      - name: Install the project's packages
        if: github.event.action != 'closed'
        run: |
          if [ -f pnpm-lock.yaml ] || [ -f yarn.lock ]; then npm install --global --force corepack && corepack enable; fi
          if [ -f pnpm-lock.yaml ]; then pnpm install --frozen-lockfile
          elif [ -f yarn.lock ]; then yarn install
          elif [ -f package-lock.json ]; then npm ci
          elif [ -f package.json ]; then npm install
          fi
          if [ -f Cargo.toml ]; then
            rustup target add wasm32-wasip2
            sudo apt-get update && sudo apt-get install --yes clang wasi-libc
          fi
      - name: Sign in through SSH
        if: vars.CLUSTER_SSH != ''
        env:
          CLUSTER_SSH_KEY: ${{ secrets.CLUSTER_SSH_KEY }}
          WASMATRIX_TOKEN: ${{ secrets.CLUSTER_PREVIEW_TOKEN }}
        run: |
          mkdir -p ~/.ssh
          (umask 077; echo "$CLUSTER_SSH_KEY" >~/.ssh/wasmatrix)
          echo 'IdentityFile ~/.ssh/wasmatrix' >>~/.ssh/config
          echo "$CLUSTER_KNOWN_HOSTS" >>~/.ssh/known_hosts
          wasmatrix login "$WASMATRIX_ADDR" --ssh "$CLUSTER_SSH"
      - run: wasmatrix deploy --build --preview "$NUMBER"
        if: github.event.action != 'closed'
        env:
          WASMATRIX_TOKEN: ${{ secrets.CLUSTER_PREVIEW_TOKEN }}
      - run: wasmatrix app rm "$APP" --preview "$NUMBER"
        if: github.event.action == 'closed'
        env:
          WASMATRIX_TOKEN: ${{ secrets.CLUSTER_PREVIEW_TOKEN }}
