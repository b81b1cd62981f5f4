// Package volumes lists the files of a process, and copies them to and from the cluster.
// `wasmatrix volume` and the console use it.
//
// It opens the volume with the same code as a node, through the calls for databases and blobs. So
// it sees what the guest sees, with its SQLite files, but without /tmp and --files. A node
// describes those shipped files where they matter: see shipped.go.
package volumes
