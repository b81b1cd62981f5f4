# Only linters whose findings we would also raise in a code review are enabled.
version: "2"

run:
  timeout: 30m

linters:
  default: none
  enable:
    # Bugs.
    - bidichk
    - bodyclose
    - copyloopvar
    - durationcheck
    - errcheck
    - errorlint # wrap errors with %w, and check them with errors.Is and errors.As
    - exhaustive
    - gocheckcompilerdirectives
    - gosec
    - govet
    - ineffassign
    - makezero
    - nilerr
    - staticcheck
    - unused
    - wastedassign
    # Project conventions.
    - forbidigo
    - gochecknoinits
    - nolintlint
    - revive
    - sloglint
    # Readability.
    - dupword
    - gocritic
    - intrange
    - misspell
    - nakedret
    - predeclared
    - thelper
    - unconvert
    - unparam
    - usestdlibvars
    - usetesting
  settings:
    errcheck:
      exclude-functions:
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
    exhaustive:
      # Only switches over fact.Kind must name every case. The pattern matches all other types.
      ignore-types: '([^d]|[^n]d|[^i]nd|[^K]ind|[^.]Kind|[^t]\.Kind|[^c]t\.Kind|[^a]ct\.Kind)$'
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.Sleep$
          msg: wait for the condition itself, or use a context, ticker or timer
        - pattern: ^fmt\.Print(f|ln)?$
          msg: only package cli prints output; log with log/slog
        - pattern: ^(print|println)$
          msg: only package cli prints output; log with log/slog
        - pattern: ^log\.(Print|Fatal|Panic)(f|ln)?$
          pkg: ^log$
          msg: log with log/slog, and return errors
        - pattern: ^os\.File\.Sync$
          msg: sync with package atomicfile, so that a simulated disk sees it
        - pattern: ^os\.Exit$
          msg: only main may exit the process
    gocritic:
      disabled-checks:
        - ifElseChain # short if-else chains are readable
    gosec:
      excludes:
        - G104 # covered by errcheck
        - G115 # integer conversions: values are checked when input is parsed
        - G304 # opening files by variable path is normal for a node
    govet:
      enable-all: true
      disable:
        - fieldalignment # fields are ordered for readability
        - shadow # shadowing err in a small scope is fine
    misspell:
      locale: US
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: blank-imports
        - name: context-as-argument
          arguments:
            - allow-types-before: "*testing.T,*testing.B,testing.TB"
        - name: context-keys-type
        - name: dot-imports
        - name: duplicated-imports
        - name: early-return
        - name: error-naming
        - name: error-return
        - name: error-strings
        - name: errorf
        - name: exported
          arguments: [sayRepetitiveInsteadOfStutters]
        - name: indent-error-flow
        - name: package-comments
        - name: range
        - name: receiver-naming
        - name: redefines-builtin-id
        - name: superfluous-else
        - name: time-naming
        - name: unexported-return
        - name: unnecessary-stmt
        - name: unreachable-code
        - name: var-declaration
        - name: waitgroup-by-value
    thelper:
      test: {name: false}
      benchmark: {name: false}
      tb: {name: false}
      fuzz: {name: false}
    sloglint:
      no-global: all
      context: scope # the context has the correlation and trace ids
      static-msg: true
      key-naming-case: snake
  exclusions:
    generated: strict
    rules:
      # With testing/synctest, a sleep takes no time. Tests choose their own subprocesses and files.
      - path: _test\.go$
        linters: [forbidigo, gosec, bodyclose, unparam]
      # If the error of a Close matters, the code doesn't defer it.
      - source: ^\s*defer .*\.Close\(\)
        linters: [errcheck]
      # The test rig starts processes and reads arbitrary files by design.
      - path: ^(e2e|internal|bench)/
        linters: [gosec]
      # It passes its own arguments on to go test.
      - path: ^scripts/testtimes/
        linters: [gosec]
      # The engine's build takes its paths from the repository, and unpacks only archives with pinned checksums.
      - path: ^scripts/engine/
        text: G305|G703
        linters: [gosec]
      # The stand-ins for SQLite drivers have the names of the originals, and register themselves as those do.
      - path: ^builder/gobuild/guest/(mattn|modernc|ncruces)/
        linters: [gochecknoinits, revive, staticcheck]
      # Logs and histories are stored in the format S2, so its successor would be a new data format.
      - text: 'SA1019: github.com/klauspost/compress/s2\.'
        linters: [staticcheck]
      # Command-line programs, including guests, print output and exit with a code. Package atomicfile syncs.
      - path: ^(main\.go|cli/|builder/gobuild/guest/|bench/|examples/|internal/atomicfile/|.*/testdata/)
        linters: [forbidigo]

formatters:
  enable:
    - gofmt
    - goimports
  settings:
    goimports:
      local-prefixes:
        - github.com/wasmatrix/wasmatrix
  exclusions:
    generated: strict

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
