// Package e2e tests wasmatrix end to end, with real processes.
//
// Each test starts a cluster on loopback through [github.com/wasmatrix/wasmatrix/e2e/rig], and uses
// it as a user would: with the command line and over HTTP. Tests that simulate network failures or
// hanging disks need root on Linux, and are skipped elsewhere.
//
// All tests have the build tag all. `make test` runs only those in package stories.
//
// Most tests run in parallel. Those that assert timing, such as that no election happens, run
// alone. `make test-slow` runs that group, and those that wait for minutes.
//
// Behavior that can be tested without processes is tested in its own package, which is faster.
package e2e
