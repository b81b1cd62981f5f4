// Package disktest simulates the power failures of a disk, so that a missing sync fails a test.
//
// The code under test uses real files. A [Disk] sees each sync of package atomicfile below its
// directory, and knows what POSIX promises then. The sync of a file stores its content, and that of
// a directory its names. Each other name, length and sector may be kept or lost.
//
// It doesn't see the syncs of libraries, such as bbolt.
package disktest
