# `wasmatrix dev` runs this app on your machine, and `wasmatrix deploy` on a cluster.
# The settings of a component are the flags of `wasmatrix run --help`.
app: "{{app}}" # also the name of the database
id: "{{id}}" # tells this project from others with the same name
private-subjects: true # messages that the app publishes don't reach other apps or stages

# SQL files. Each runs once, before the new version starts.
migrations: migrations

components:
  api:
    module: . # a directory with a Go program, which dev and deploy build
    process: true # main runs once, as on a server; if its host fails, it starts on another one
    volume: / # the cluster replicates the files that the program writes, except those in /tmp
    database: /app.db # this SQLite file is the app's database
    args: [-migrate=false] # the cluster applies the migrations
    http: /api # the component answers this path and those below it
    http-check: /api/notes # a new version must answer this, or the old one stays
    capability: # all that the code may use outside its sandbox
      sql: [sql:read, sql:write]

  page:
    static: public # the nodes serve these files
    http: /
    count: 2 # instances, which the cluster spreads over its hosts
