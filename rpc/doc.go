// Package rpc connects nodes and clients. It has gRPC servers and clients, a TCP port that gRPC
// shares with Raft, forwarding to the leader, and errors with codes.
//
// # The port
//
// A node has one TCP port for gRPC and two Raft groups. The first byte of a connection selects the
// protocol:
//
//	'P'  0x50  gRPC: the first byte of HTTP/2's preface, "PRI * HTTP/2.0"; gRPC reads it too
//	'R'  0x52  Raft for the metadata; the byte is removed before Raft reads
//	'K'  0x4b  Raft for the replicated keys; the byte is removed as well
//	'M'  0x4d  messaging; the byte is removed as well
//	'H'  0x48  HTTP requests that another node passes on; the byte is removed as well
//	'C'  0x43  NATS clients that another node passes on; the byte is removed as well
//
// Before the TLS connections of users that another node passes on, there is a byte 0x01.
//
// In a cluster with authentication, all of that is inside TLS 1.3. Nodes ask for another node's id
// as the server name, and both sides show certificates. Other callers are users. Nodes that don't
// vote pass them on to a voter without opening their connection.
//
// # Callers
//
// Each method names its allowed callers in proto/. They are checked before the request is read.
//
// Other connections are closed, and so are those that send nothing for a few seconds. That works
// because the caller speaks first in both protocols. [RaftStream.Cut] stops all traffic of one Raft
// group. A leader whose disk hangs needs that, so that it is replaced while its node still answers
// calls.
//
// # Lanes
//
// A node has up to three gRPC connections to another: one for leases, one for bulk data, and one
// for all other calls. Each method names its lane in proto/. The server treats them all alike.
//
// # Errors
//
// An [Error] has one of the API's error codes, a message for people and details for programs. It is
// sent as a gRPC status with google.rpc.ErrorInfo, and the receiver gets the same Error.
// [FromError] gives all other errors a code too, so users never see a bare gRPC status.
//
// # Forwarding
//
// Users can call any node. If a call needs the leader, the node forwards it once. A forwarded call
// is not forwarded again but fails with NO_LEADER, since two nodes that disagree about the leader
// would otherwise send it back and forth. This package never repeats a call on its own. Callers use
// [Retry] for calls that are safe to repeat because they carry ids, such as a start whose
// connection broke after the leader may have acted on it.
//
// While there is no leader, a voter answers queries from its copy of the records, if the caller
// accepts that: see [AcceptCopy].
//
// This package knows nothing about instances, nodes or the Raft log.
//
//test:core
package rpc
