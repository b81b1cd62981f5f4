// Package queue lists, sends, retries and purges jobs for `wasmatrix queue`.
//
// It finds the queue that a name without an app stands for. The leader of the databases does the
// rest.
package queue
