# `wasmatrix dev` runs this app on your machine, and `wasmatrix deploy` on a cluster.
# The settings of a component are the flags of `wasmatrix run --help`.
app: "{{app}}" # also the name of the database
id: "{{id}}" # tells this project from others with the same name
private-subjects: true # messages that the app publishes don't reach other apps or stages

components:
  web:
    module: . # a directory with a Go program, which dev and deploy build
    args: [serve]
    env: {PORT: "8090"} # the server that gets the requests
    process: true # one long-running copy, which moves to another host if its own fails
    early-commits: true # it keeps working while commits are stored; responses still wait for them
    volume: /pb_data # the cluster replicates these files
    database: /pb_data/data.db # the file that `wasmatrix sql {{app}}` queries
    files: [pb_hooks:/pb_hooks, pb_migrations:/pb_migrations, pb_public:/pb_public] # read-only
    http: / # with a domain: example.com/
    http-check: /api/health
    capability: # all that the code may use outside its sandbox
      sql: [sql:read, sql:write]
      http: [http:request] # OAuth2, S3 and the requests of hooks
      # tcp: "tcp:connect:smtp.example.com:587" # your mail server
