app: photos
migrations: migrations
components:
  web:
    module: ./web
    http: /api
    count: 3
    capability:
      sql: [sql:read, sql:write]
      blob: [blob:read, blob:write]
      queue: [queue:send]
      messaging: [msg:subscribe:photos.changed]
  thumbnails:
    module: ./thumbnails
    queue: thumbnails
    count: 3
    memory: 512MiB
    capability:
      sql: [sql:read, sql:write]
      blob: [blob:read, blob:write]
      messaging: [msg:publish:photos.changed]
  page: {static: public, http: /, count: 3}
