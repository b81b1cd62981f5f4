app: notes
components:
  api:
    module: notes.wasm
    build: GOOS=wasip1 GOARCH=wasm go build -buildmode=c-shared -o notes.wasm ./go
    http: /notes
    count: 3
    capability: {kv: [kv:read, kv:write, kv:delete]}
  site: {static: public, http: /}
