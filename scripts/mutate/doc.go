// Command mutate lists the guards whose removal no test notices:
//
//	mutate [flags] [PACKAGES]
//
// Without packages, it takes the lines that differ from a commit. guards.go says what counts as a
// guard. The exit code is 1 if a guard survives.
//
// The tests of a package are built once, from an overlay in which each guard has a switch. A first
// run shows during which tests each guard fires. Only those tests then run without the guard, the
// fastest first. The source files never change. Flags for the build come from GOFLAGS. A program
// that a test builds has the switches, too, so end-to-end tests can notice guards.
//
// General tools for mutation testing change operators, and build again for each change. They can't
// drop a sync or the result of a check, and would need days for our packages.
//
//test:later
package main
