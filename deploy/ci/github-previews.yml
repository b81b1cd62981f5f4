# Copy this file to .github/workflows/previews.yml, and set APP below. It deploys a preview for each
# pull request, and removes it when the pull request is closed.
#
# In the settings of the repository, add:
#   variable WASMATRIX_ADDR         the address of any node
#   variable CLUSTER_VERSION        the version of your cluster, such as v1.2.3
#   secret CLUSTER_PREVIEW_TOKEN    from `wasmatrix token create --previews APP`
#
# The deploy prints the preview's random password. If your logs are public, first run
# `wasmatrix app previews APP --basic-auth SECRET`.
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
      - run: go install "github.com/wasmatrix/wasmatrix@$CLUSTER_VERSION"
      - run: wasmatrix deploy --build --preview "$NUMBER"
        if: github.event.action != 'closed'
        env:
          WASMATRIX_TOKEN: ${{ secrets.CLUSTER_PREVIEW_TOKEN }}
      - run: wasmatrix app rm "$APP" --preview "$NUMBER"
        if: github.event.action == 'closed'
        env:
          WASMATRIX_TOKEN: ${{ secrets.CLUSTER_PREVIEW_TOKEN }}
