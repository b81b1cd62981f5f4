// Package tunnel connects to the nodes of a cluster through the system's ssh.
//
// Each connection is one process, `ssh -W ADDRESS HOST`, so the user's machine opens no port that
// others could use. These processes share one connection of ssh, also between commands.
//
// SSH only carries the bytes: the node proves its cluster with TLS, and the user
// needs a token, as on a direct connection.
package tunnel
