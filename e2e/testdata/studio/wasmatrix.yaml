# Version 0.4 deploys this app, so it must use no later feature.
app: studio
components:
  rooms: {module: rooms.js, http: /rooms, objects: {ROOM: Room}, env: "VERSION=${VERSION}"}
  first:
    module: files.js
    process: true
    volume: /data
    volume-size: 8MiB
    http: /first
    constraint: first=true
    capability: {sql: [sql:read, sql:write]}
  last:
    module: files.js
    process: true
    volume: /data
    volume-size: 8MiB
    http: /last
    constraint: last=true
    capability: {sql: [sql:read, sql:write]}
