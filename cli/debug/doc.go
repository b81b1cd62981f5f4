// Package debug writes the archive of `wasmatrix operator debug`.
//
// It collects the state of the cluster and the files that nodes send. If a part is missing, the
// archive lists it and contains the rest. Each node decides what its own files contain.
package debug
