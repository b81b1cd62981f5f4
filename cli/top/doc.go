// Package top is the terminal UI of `wasmatrix top`. It changes nothing in the cluster.
//
// The feed makes all calls, and sends their results to the model. The model holds the data and the
// user's selection, and view.go renders it. The model does no I/O, so tests drive it without a
// terminal or a cluster.
package top
