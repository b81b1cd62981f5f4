app: busy
components:
  web:
    module: index.js
    http: /busy
    capability: {blob: [blob:read, blob:write]}
