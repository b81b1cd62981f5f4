// Command testtimes runs go test, and appends the time of each test to a file:
//
//	testtimes FILE [arguments of go test]
//
// Only the verbose output of go test has these times. Testtimes reduces that output to the usual
// one: a line for each package, and what failed tests have printed. It exits with the code of go
// test. Cached results have no times.
//
// A skipped test gets a line with the word skip, its package, its name and its reason.
package main
