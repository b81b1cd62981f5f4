// Package pebble runs Pebble, the ACME authority that Let's Encrypt provides for tests, inside the
// calling process.
//
// It has its own DNS server, which knows only the names that a test has given an address. So the
// authority can reach no other host. A test can put itself in front of the authority, to make it
// slow or refuse.
package pebble
