// Package egress decides which addresses the connections of guests may have.
//
// Permissions name hosts, but whoever owns a name chooses its address. So the providers for HTTP
// and TCP also check each address: private ones, and those of nodes, need permissions that name the
// host exactly. The package opens no connections.
package egress
