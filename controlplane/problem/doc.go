// Package problem decides what is wrong with a cluster, and puts it into words.
//
// Its functions are pure: each takes a list as users get it, and returns the problems in it. The
// control plane collects the lists, and keeps the one list of open problems that `status`, the
// page, events, metrics and alerts show. Package alert decides when people are told.
package problem
