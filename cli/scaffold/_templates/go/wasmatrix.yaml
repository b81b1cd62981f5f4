# `wasmatrix dev` runs this app on your machine, and `wasmatrix deploy` on a cluster.
# The settings of a component are the flags of `wasmatrix run --help`.
app: "{{app}}" # also the name of the database
private-subjects: true # its messages reach no other app, and no other stage

# SQL files. Each runs once, before the new version starts.
migrations: migrations

components:
  api:
    module: . # a directory with a Go program, which dev and deploy build
    process: false # a pool of guests, since all state is in the database; true runs it once, as on a host
    args: [-migrate=false] # the cluster applies the migrations
    http: /api # the component answers this path and those below it
    count: 2 # instances, which the cluster spreads over its hosts
    capability: # all that the code may use outside its sandbox
      sql: [sql:read, sql:write]

  page:
    static: public # the nodes serve these files
    http: /
    count: 2
