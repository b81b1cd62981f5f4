app: site
components:
  page: {static: public, static-fallback: index.html, http: /, count: 2}
