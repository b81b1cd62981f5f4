// Package mesh connects every node to the cluster's messaging servers.
//
// Only a few nodes run a server of package messaging: the voters. Each node decides from the
// members whether it is one of them. The others connect to one when the first guest or NATS client
// needs it, through the port for rpc. When the voters change, servers start and end, and
// connections follow.
//
// The package doesn't read messages, and doesn't know tokens: [Users] checks them.
package mesh
