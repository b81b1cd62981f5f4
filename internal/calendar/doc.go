// Package calendar has the units of time for periodic chores, and for how long things are kept.
//
// With the build tag shortdays, a day lasts a minute, so that `make soak` sees a month of chores in
// half an hour. This is no setting of a node, because it would delete the history of real data.
// Timeouts, leases and the times that users state are always in the units of package time.
package calendar
