// Package kills compares the volume of a process with the files of a native program on Linux.
//
// A seed gives a program: requests that each have a few operations on files. The three servers in
// testdata, in Go, for Node.js and in C, perform such operations and answer with their results. The
// test sends the program to each server as a process, and kills the node during the last requests.
// It then sends the program to the same source as a native server.
//
// Each answer must be the same. After the restart, the volume must be what the native server had
// after the last answered request, or after one of the operations of the next request.
//
// Listings during changes depend on the file system, so the temporary directory must be on one that
// meets each name once, as ext4 does. Modes and the times of access aren't compared.
//
//test:long
package kills
