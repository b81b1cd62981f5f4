// Package listeners decides which of a program's servers gets the requests of its routes.
//
// A program may have several: one for visitors, and others for administrators, metrics or its own
// children. On Linux, a server on loopback is private, so a wrong choice here would publish it.
//
// Nodes use the package for all kinds of processes. The builder copies choice.go into Go programs,
// whose pools choose by themselves, so that file imports only the standard library. The package
// opens no socket, and waits for nothing.
package listeners
