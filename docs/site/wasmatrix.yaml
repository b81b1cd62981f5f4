# The manual as an app: run `make docs`, and then `wasmatrix dev docs/site` or `wasmatrix deploy docs/site`.
app: manual

components:
  site:
    static: ../../bin/docs
    http: / # or a domain, as in docs.example.com/
    count: 2
