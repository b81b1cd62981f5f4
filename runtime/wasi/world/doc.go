// Package world holds what a component sees of the host, whichever interfaces it imports. Packages
// preview2, preview3 and spin build on it, and don't know each other.
//
// A [Guest] is the state of one guest: its arguments, environment, streams and HTTP requests. A
// function of the host takes a [Call]. Each of the three packages returns its functions and their
// types as [Interfaces], which [NewHost] combines. Package component compares the imports of a
// guest with these types, so functions get only arguments that they expect.
//
// WASI 0.2 and 0.3 differ mostly in how a guest waits. This package has the resources of both, and
// the functions that never wait for a stream, under their names in both versions. Files are those
// of package files, as in preview 1, and TCP connections those of package sockets. UDP fails with
// "access denied", so that programs which could use it still start.
//
// Only a [Process] may listen. Its ports exist only in this package: one of them gets the
// connections of package live, and all of them those that the guest makes to itself.
//
// No function allocates memory of the host beyond a limit, and those that may take long let other
// guests compute. Other packages do the same with [Guest.Hold] and [Call.Ask].
package world
