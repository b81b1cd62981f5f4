// Package site tests the site that `make docs` builds from the manual. A real node serves it, and a
// browser searches it. `make test-docs` runs the test.
package site
