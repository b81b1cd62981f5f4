// Package compose finds out how `docker compose up` would run a project's image. compose-go, which
// Docker itself uses, reads the files, with their overrides, includes, profiles and variables.
//
// The package chooses the service (choose.go), and describes it in the terms of package dockerfile
// (service.go). keys.go decides which settings the user is told about, because nothing uses them.
//
// Like Compose, it reads the variables of this process, and any file that a Compose file names. It
// fetches no remote includes. The library limits what aliases may expand to.
package compose
