app: shop
migrations: migrations
components:
  api:
    module: index.js
    http: shop.example.test/
    count: 2
    capability: {sql: [sql:read, sql:write]}
