// Package destination decides which cluster a command talks to, and with which token.
//
// [Of] uses --addr and --token. Without them, a command may mean the node on this host, the cluster
// of `wasmatrix dev`, or the last login: [Destination.Choices] lists those that exist. A [Session]
// is the stored login. After `cluster up`, it lists SSH hosts, and [Destination.Connect] goes
// through them.
//
// The package contacts a node only to find out whether it answers, and which cluster it belongs to.
// Package client makes the calls of commands.
package destination
