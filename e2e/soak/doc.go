// Package soak runs a month's work on three rented hosts in half an hour, for `make soak`.
//
// The nodes are built with short days (see package calendar), so histories and logs expire, and
// daily chores run every minute. By day, clients use four apps, and an operator deploys changed
// code. By night, the clients check what the apps have stored, and sometimes an app is restored.
// The clerks, the checks and most of the guests are those of package chaos.
//
// Every wrong or failed answer fails the run, and so does a [Gauge] that keeps growing. Growth is
// judged after the first days, when histories and the list of releases are full. No node restarts
// during that stretch, because a restart would hide a leak.
//
// Deploys, restores and restarts are routine, so an alert fails the run, as does a problem that is
// open at night.
//
// A second test, for `make large`, fills the same hosts with sixteen apps, and takes one host away.
//
// The package injects hardly any faults. That is the job of the storms.
package soak
