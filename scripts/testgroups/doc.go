// Command testgroups prints the arguments with which go test runs some groups of tests:
//
//	testgroups '!alone && !long' ./e2e
//
// The expression has the syntax of build constraints. A comment such as //test:long puts a test
// into a group. Above the package clause, it applies to the whole file, and in doc.go to the whole
// package. groups.go lists the groups.
//
//test:later
package main
