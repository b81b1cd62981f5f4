app: pictures
components:
  web:
    module: server.js
    project: .
    http: /
    memory: 512MiB
