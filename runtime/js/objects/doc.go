// Package jsobjects gives scripts the API of Durable Objects, and the stubs of objects and
// entrypoints. Package [github.com/wasmatrix/wasmatrix/runtime/objects] runs them.
//
// Storage is synchronous, so no event can come between an object's read and its write. Its keys,
// its alarm and its transactions are statements of storage.ts and keys.ts.
//
//test:later
package jsobjects
