// Package migrations has the cluster apply the files of package sqlfiles. [Plan] asks which of them
// the database lacks, and [Work.Apply] sends those, one at a time.
//
// The database itself records what has run, in the transaction of each migration (operator/data).
// So the command may die or repeat a call at any time.
package migrations
