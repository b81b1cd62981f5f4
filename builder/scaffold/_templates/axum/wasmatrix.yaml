# `wasmatrix dev` runs this app on your machine, and `wasmatrix deploy` on a cluster.
# The settings of a component are the flags of `wasmatrix run --help`.
app: "{{app}}"
id: "{{id}}" # tells this project from others with the same name
private-subjects: true # messages that the app publishes don't reach other apps or stages

components:
  api:
    module: target/wasm32-wasip2/release/app.wasm
    # dev and deploy run this command when a watched file has changed.
    build: cargo build --release --target wasm32-wasip2 --target-dir target
    watch: [src, .cargo, Cargo.toml, Cargo.lock]
    process: true # main runs once, and its server gets all requests
    http: /api # the component answers this path and those below it
    http-check: /api/notes # a new version must answer this, or the old one stays
    volume: /data # the cluster replicates this directory, with the database and the uploads
    files: ["migrations:/migrations"]

  page:
    static: public # the nodes serve these files
    http: /
    count: 2
