// Package queue stores jobs in the replicated databases, and gives them to workers.
//
// A job is a row of the table wasmatrix_jobs in the database of its app. So it can be part of the
// app's transactions, and backups and restores contain it. docs/internals/decisions/025-queues.md
// gives the reasons. A restore or a load sets the state of its jobs to held, which no dispatcher
// looks at.
//
// [Queues] works on the leader of the databases. There, each queue that has workers has a
// dispatcher. It sleeps until its database commits, a job is due, or a worker calls. Then it
// records all outcomes and claims all jobs that may start, in one transaction.
//
// A claim is durable, but its lease is only in the dispatcher's memory: a long job writes nothing
// while it runs, and neither does an idle queue. The next leader finds the running rows, and gives
// their workers a whole lease to report them. Each claim raises the job's attempt, and an outcome
// counts only for the newest attempt.
//
// The package runs no guests, and knows nothing about nodes and grants. Workers decide about
// retries.
package queue
