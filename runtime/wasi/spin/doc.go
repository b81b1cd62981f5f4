// Package spin provides Spin's interfaces to components: SQLite, PostgreSQL, MySQL, key-value
// stores, variables and Redis. Those for MQTT and language models only return errors. It also calls
// the function of Spin's cron trigger. The guest's session has the connections to databases, and
// checks all grants.
//
// The directory wit declares the latest form of each major version. `make generate` builds
// interfaces.wasm from it: a component that only imports them.
package spin
