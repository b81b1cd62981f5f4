// Command bench measures the performance of real clusters on loopback, and compares it with the
// targets.
//
// It runs bin/wasmatrix, which `make bench` builds first. The targets stand only here;
// docs/internals/benchmarks.md has the results.
package main
