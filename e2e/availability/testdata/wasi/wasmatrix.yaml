# The server in internal/guest/testdata/server.c, with its own SQLite.
app: wasi
components:
  web:
    module: ${MODULE}
    http: /wasi
    process: true
    volume: /data
    env:
      # As the manual advises. With a journal, each insert takes several syncs, and on slow hosts the
      # visitors overload the server before any fault begins.
      PRAGMAS: PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL
