// Package native is what the Go functions behind the JavaScript APIs have in common: their
// arguments, results and errors, and the [Run] for which they work.
//
// A function runs on the guest's goroutine, so its time counts as the guest's. It must end with the
// guest, too: it calls [Run.Yield] while it computes, and waits only in [Run.Block] or in a
// [Later]. Work that takes long runs in [Run.Beside]. A function can't trust its arguments. Scripts
// can change the classes that call it.
//
// The package knows nothing about the engine, so tests call functions directly.
package native
