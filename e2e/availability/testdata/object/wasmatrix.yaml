app: object
components:
  web:
    module: index.js
    http: /object
    objects: {ITEMS: Items}
