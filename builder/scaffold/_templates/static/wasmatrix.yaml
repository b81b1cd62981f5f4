# `wasmatrix dev` runs this site on your machine, and `wasmatrix deploy` on a cluster.
# The settings of a component are the flags of `wasmatrix run --help`.
app: "{{app}}"
id: "{{id}}" # tells this project from others with the same name

components:
  site:
    static: public # the nodes serve these files
    http: / # or a domain, as in example.com/
    count: 2 # instances, which the cluster spreads over its hosts
    # For a single-page app, answer unknown pages with its first page:
    # static-fallback: index.html
