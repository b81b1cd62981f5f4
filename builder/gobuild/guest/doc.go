// Package guest holds the source that package gobuild adds to a program. The packages below it run
// in guests only:
//
//   - network, client and server connect packages net and net/http with the node.
//   - process does so for a process. The files in _std are added to the standard library for it.
//   - _linux replaces functions of syscall, os and other packages in a process.
//   - mattn, modernc and ncruces stand in for these SQLite drivers. They share package sqlite.
//   - transport gives the HTTP clients of a process their connections.
//
// They use only the public API of the SDK, because a program may bring its own version of it.
package guest
