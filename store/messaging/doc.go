// Package messaging delivers messages between guests, and between guests and other NATS clients.
//
// A few nodes run a [Server], a NATS server in their own process. It is core NATS without
// JetStream, so messages are only in memory. [Server.SetRoutes] connects the servers and can be
// called at any time. A [Conn] is the engine that implements [capability.Messaging]. It connects
// either to these servers, once for each app, or to an existing NATS cluster.
//
// Delivery is at most once. Every buffer is limited;
// docs/internals/decisions/008-messaging-server.md lists what happens when one is full. Usually the
// inbox of the instance is full first, which counts the messages that it drops.
//
// Package capability checks permissions before it calls this one. An exception is that only nodes
// may publish below [capability.ClusterSubject], which the server enforces for all clients.
package messaging
