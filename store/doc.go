// Package store has no code. Its directories are the engines that keep the data of apps, and their
// replication: sql, kv, blob, queue and messaging. Package overlay keeps the changes of a trial on
// top of them.
//
// An engine implements an interface of package capability, and checks no grants. Package provider
// routes a guest's call to it.
package store
