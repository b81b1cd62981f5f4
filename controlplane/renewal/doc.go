// Package renewal decides which instances get the new value of a secret next. It does no I/O.
//
// The metadata has the version of each secret, and a record has the versions that its instance was
// given. An agent changes the record only when it knows whether the guest works with the new
// values. So the instances of a name take turns without further state: every leader chooses the
// same one until its record has changed.
//
// If a guest fails with a value that was set by hand, the secret returns to its earlier version.
// The record keeps the failure until the next change, so users can still see it.
package renewal
