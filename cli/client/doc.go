// Package client connects a command to a cluster, and repeats its calls during an outage.
//
// A command declares [Flags], and wraps its function in [Action], which passes it a [Client]. The
// connection opens at the first call, so a command reports mistakes in its arguments first. Before
// that, the client asks which cluster the user means, if several are possible.
//
// There are three ways to repeat a call: [Ask] for a short one, [Client.Persist] for a transfer,
// and [Client.Follow] for a stream. [Client.WithFailover] also changes to another node. [Query]
// lets a voter answer while there is no leader.
//
// The steps of a command don't belong here. They are functions that take a Client.
package client
