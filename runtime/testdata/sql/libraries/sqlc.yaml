# sqlc generate writes the package authors.
version: "2"
sql:
  - engine: sqlite
    schema: migrations
    queries: queries.sql
    gen:
      go: {package: authors, out: authors}
