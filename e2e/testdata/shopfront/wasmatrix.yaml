app: shop
components:
  web: {static: site, http: /}
