// Package restore brings the content of a snapshot file into a cluster, as a client of its API.
//
// A restore keeps data that the cluster has, unless it may replace it, and starts the apps last. A
// damaged part is reported, and doesn't stop the others. It can be repeated after any error. The
// command line calls [Run]. A node that founds a cluster from a snapshot runs a [Bootstrap].
// [Repair] only stores the contents of blobs that a cluster has lost.
//
// The package doesn't fetch or decrypt files, and prints nothing.
package restore
