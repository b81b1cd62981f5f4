// Package localfile reads and writes files with data of the cluster on the user's machine, such as
// snapshots and databases.
//
// A new [File] appears under its name only when it is complete, and only its owner can read it.
// [Save] and [Open] also accept - for standard output and input. [Explain] keeps an error of this
// machine from looking like one of the cluster.
//
// Modules and the files for guests are in package upload.
package localfile
