// Package destination decides which cluster a command talks to, and with which token.
//
// [Of] uses --addr and --token. Without them, it chooses the node on this host, then the last
// login, and then the default address. A [Session] is the stored login. After `cluster up`, it
// lists SSH hosts, and [Destination.Connect] goes through them.
//
// The package contacts a node only to find out whether it answers, and which cluster it belongs to.
// Package client makes the calls of commands.
package destination
