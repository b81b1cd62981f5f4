// Package spin provides Spin's interfaces for SQLite, PostgreSQL and MySQL to components. It
// converts statements and rows. The guest's session has the connections, and checks the grants.
//
// The directory wit declares the latest form of each major version. `make generate` builds
// interfaces.wasm from it: a component that only imports them.
package spin
