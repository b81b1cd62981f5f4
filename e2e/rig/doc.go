// Package rig runs real clusters for tests, with real processes on loopback.
//
// Each [Cluster] has its own subnet of 127.0.0.0/8, so all nodes can use the default ports. Nodes
// can be killed, paused, shut down and restarted, also with a different address. Tests use the
// command line with -o json, like a script would. They wait for conditions with a deadline, and
// never sleep. For status, members, ps and inspect, the methods of [Node] make the command's call
// themselves, which is much cheaper. [Node.CLI] and [Node.JSON] always run the binary.
//
// To simulate network failures, nodes can run on the hosts of a [Network]. Its hosts are Linux
// network namespaces, which need root and iproute2. Links can be cut, or get a [Weather]: a delay,
// a rate, loss, and a largest packet. [Network.Client] adds a user's computer behind such a link.
//
// [Product.FormRented] forms a cluster on hosts like small rented servers: 1 ms apart, with 5 ms
// more for each sync, and with 1 GiB of memory. Nodes plan with that memory, but nothing enforces
// it, so check [Node.Memory]. A node's commands and [Node.Dial] reach it without delay.
//
// A host with a [Disk] loses what its node has not synced, and its writes can hang or fail.
//
// All processes end with the test. It fails if a node panicked or had a data race. The logs of a
// failed test's nodes are printed.
//
// The package has its own copy of the JSON types, so that tests notice accidental changes to the
// API.
//
// On a system with only 127.0.0.1, each node has other ports. The stories work there, too.
package rig
