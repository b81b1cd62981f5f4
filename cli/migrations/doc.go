// Package migrations reads the SQL files of an app, and has the cluster apply them.
//
// [Read] chooses and orders the files as their own tool does, and leaves out undo scripts. [Plan]
// asks which of them the database lacks, and [Work.Apply] sends those, one at a time.
//
// The database itself records what has run, in the transaction of each migration (operator/data).
// So the command may die or repeat a call at any time.
package migrations
