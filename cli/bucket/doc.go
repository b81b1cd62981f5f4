// Package bucket lists the blobs of a cluster, and copies them to and from it, for `blob` and for
// snapshots. It repeats calls while the cluster has no leader.
package bucket
