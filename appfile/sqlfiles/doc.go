// Package sqlfiles reads the migrations of an app. It chooses and orders the files as their own
// tool does, leaves out undo scripts, and splits the others into statements. It adds the statements
// that give a file the foreign keys of its tool, and runs none of them.
package sqlfiles
