# The server in internal/guest/testdata/server.c, with its own SQLite.
app: wasi
components:
  web:
    module: ${MODULE}
    http: /wasi
    process: true
    volume: /data
