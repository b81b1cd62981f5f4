// Package oneoff implements `wasmatrix exec`: it asks the cluster for one run of a component's
// program, sends the arguments, and prints the output.
//
// It doesn't pause or resume the component. The cluster does both, and stops a program whose caller
// has gone.
package oneoff
