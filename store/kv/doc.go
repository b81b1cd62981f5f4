// Package kv has the engines of kv providers, except that of the default backend raft:, which is in
// package replica.
//
// [Open] returns the engine for a backend URL: memory:, redis://, nats:// (JetStream) or etcd://.
// All engines behave alike, which package kvtest tests. They differ in durability: a memory engine
// forgets everything, and the others are as durable as their servers. Several providers can share a
// server, since each engine's keys begin with the id of its provider. The file of each engine
// describes how it stores keys.
//
// Engines connect on first use and reconnect after failures. Until then, calls fail with
// Unavailable. Only reads are retried, because a failed write may have been carried out. Errors and
// logs never contain passwords.
package kv
