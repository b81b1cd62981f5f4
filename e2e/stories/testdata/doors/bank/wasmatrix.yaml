app: bank
components:
  web: {module: web.js, http: bank.test/, basic-auth: bank.LOGIN, secret: {HOOK: bank.HOOK}, objects: {VAULT: Vault}}
  inner: {module: web.js, http: ["@internal/inner", bank.test/open], env: {WAY: inner}}
  process: {module: process.js, process: true, http: bank.test/process, basic-auth: bank.LOGIN}
  files: {static: public, http: bank.test/files, basic-auth: bank.LOGIN}
  old: {redirect: "http://bank.test/", http: bank.test/old, basic-auth: bank.LOGIN}
  yearly: {module: yearly.js, schedule: "0 0 1 1 *"}
