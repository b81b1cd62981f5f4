// Package stories has one test with real processes for each feature in the README.
//
// They are part of `make test`, so they need neither root nor a compiler but Go, and assert no
// timing. Package e2e tests the same features in depth, with faults and with other programs.
package stories
