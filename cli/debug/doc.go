// Package debug writes the archive of `wasmatrix operator debug`.
//
// It collects the state of the cluster and the files that nodes send. What is unavailable is listed
// in the archive, because a broken cluster needs a report most. Each node decides what its own
// files contain.
package debug
