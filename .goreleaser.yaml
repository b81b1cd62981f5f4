# Builds releases: archives, packages, SBOMs and checksums. `make package` builds a release from the
# working tree without publishing it. docs/internals/decisions/009-releases.md explains the choices.
version: 2
project_name: wasmatrix

before:
  hooks:
    - env SOURCE_DATE_EPOCH={{ .CommitTimestamp }} make engine man notices

builds:
  - &build
    id: linux-amd64
    binary: wasmatrix
    env: [CGO_ENABLED=0]
    goos: [linux]
    goarch: [amd64]
    flags: [-trimpath, -gcflags=all=-dwarf=false, -modfile=bin/.patched/go.mod] # `make man` has patched wazero
    tags: [urfave_cli_no_docs, grpcnotrace] # keep in sync with the Makefile, which explains them
    ldflags: ["-s -w -X main.version=v{{ .Version }} -X main.commit={{ .ShortCommit }}"]
    # For reproducible builds.
    mod_timestamp: "{{ .CommitTimestamp }}"
  - <<: *build
    id: others
    goos: [linux, darwin]
    goarch: [amd64, arm64]
    ignore: [{goos: linux, goarch: amd64}]
    skip: '{{ eq (envOrDefault "PLATFORMS" "all") "linux-amd64" }}'

archives:
  - id: archives
    ids: [linux-amd64, others]
    name_template: "{{ .ProjectName }}_{{ .Version }}_{{ .Os }}_{{ .Arch }}"
    wrap_in_directory: true
    builds_info: &info
      owner: root
      group: root
      mode: 0755
      mtime: "{{ .CommitDate }}"
    files:
      - src: "{LICENSE,README.md,CHANGELOG.md,wasmatrix.schema.json}"
        info: &file
          owner: root
          group: root
          mode: 0644
          mtime: "{{ .CommitDate }}"
      - src: bin/THIRD_PARTY_NOTICES
        strip_parent: true
        info: *file
      - src: "docs/*.md"
        info: *file
      - src: "docs/{guide,reference}/*.md"
        info: *file
      - src: "deploy/{ci,systemd,nomad,container,cloud-init,prometheus,grafana,ansible}/*"
        info: *file
      - src: "deploy/ansible/roles/**/*"
        info: *file
      - src: deploy/wasmatrix.yaml
        info: *file
      - src: cli/completion/wasmatrix.*
        dst: completions
        strip_parent: true
        info: *file
      - src: bin/man/*
        dst: man
        strip_parent: true
        info: *file
      - src: scripts/install.sh
        dst: install.sh
        info: *info

nfpms:
  - id: packages
    ids: [linux-amd64, others]
    package_name: wasmatrix
    file_name_template: "{{ .ConventionalFileName }}"
    formats: [deb, rpm]
    vendor: wasmatrix
    homepage: https://github.com/wasmatrix/wasmatrix
    maintainer: The wasmatrix authors <wasmatrix@users.noreply.github.com>
    license: Apache-2.0
    section: admin
    priority: optional
    description: |-
      run WebAssembly across hosts
      wasmatrix runs WebAssembly modules on a cluster of hosts. If a host fails, its
      instances are restarted on other hosts. This package contains the node and the
      command-line client in one binary.
    bindir: /usr/bin
    mtime: "{{ .CommitDate }}"
    umask: 0022
    contents:
      - src: deploy/systemd/wasmatrix.service
        dst: /usr/lib/systemd/system/wasmatrix.service
      - src: deploy/wasmatrix.yaml
        dst: /etc/wasmatrix/wasmatrix.yaml
        type: config|noreplace
      - src: bin/man/
        dst: /usr/share/man/man1/
        type: tree
      - src: cli/completion/wasmatrix.bash
        dst: /usr/share/bash-completion/completions/wasmatrix
      - src: cli/completion/wasmatrix.zsh
        dst: /usr/share/zsh/vendor-completions/_wasmatrix
        packager: deb
      - src: cli/completion/wasmatrix.zsh
        dst: /usr/share/zsh/site-functions/_wasmatrix
        packager: rpm
      - src: cli/completion/wasmatrix.fish
        dst: /usr/share/fish/vendor_completions.d/wasmatrix.fish
      - src: wasmatrix.schema.json
        dst: /usr/share/wasmatrix/wasmatrix.schema.json
      # Minimal systems don't install most of /usr/share/doc.
      - src: bin/THIRD_PARTY_NOTICES
        dst: /usr/share/wasmatrix/THIRD_PARTY_NOTICES
      - src: LICENSE
        dst: /usr/share/doc/wasmatrix/copyright
      - src: CHANGELOG.md
        dst: /usr/share/doc/wasmatrix/CHANGELOG.md
    scripts:
      postinstall: deploy/package/postinstall.sh
      preremove: deploy/package/preremove.sh
      postremove: deploy/package/postremove.sh

sboms:
  # Generate the SBOM from the binary, so that it lists only modules that are linked in.
  - id: sboms
    artifacts: binary
    documents: ["{{ .ProjectName }}_{{ .Version }}_{{ .Os }}_{{ .Arch }}.cdx.json"]
    cmd: ../scripts/sbom.sh
    args: [$artifact, $document]

checksum:
  name_template: checksums.txt
  algorithm: sha256

snapshot:
  version_template: "{{ incpatch .Version }}-snapshot+{{ .ShortCommit }}"

changelog:
  disable: true # CHANGELOG.md is written by hand

release:
  github: {owner: wasmatrix, name: wasmatrix}
  draft: true
  extra_files:
    - glob: wasmatrix.schema.json
