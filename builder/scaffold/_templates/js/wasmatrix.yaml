# `wasmatrix dev` runs this app on your machine, and `wasmatrix deploy` on a cluster.
# The settings of a component are the flags of `wasmatrix run --help`.
app: "{{app}}" # also the name of the database
id: "{{id}}" # tells this project from others with the same name
private-subjects: true # messages that the app publishes don't reach other apps or stages

# SQL files. Each runs once, before the new version starts.
migrations: migrations

components:
  api:
    module: src/index.ts # dev and deploy bundle it with all that it imports
    http: /api # the component answers this path and those below it
    http-check: /api/notes # a new version must answer this, or the old one stays
    count: 2 # instances, which the cluster spreads over its hosts
    capability: # all that the code may use outside its sandbox
      sql: [sql:read, sql:write] # env.DB

  page:
    static: public # the nodes serve these files
    http: /
    count: 2
