// Package static answers HTTP requests with the files of a packed directory.
//
// The files never change, so hashes and compressed copies are computed once, at the first request
// that needs them. An ETag depends only on the content: it is the same on all nodes, and stays
// valid across updates that don't change the file.
//
// The package doesn't list directories, and never touches other files of the host.
package static
