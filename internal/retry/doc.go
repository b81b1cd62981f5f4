// Package retry has the waits between attempts: a pause that ends with its context, the one
// exponential backoff of this project, the gate of a process, and a watch that gives up a call
// early.
//
// The caller decides which errors to retry.
package retry
