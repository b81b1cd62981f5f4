// Package modules makes sure that nodes hold and compile the modules that they may need.
//
// The [Inventory] finds out which modules are referenced, and which nodes hold them. In rounds, the
// [Keeper] of a term has nodes fetch what they lack, and compile what may move to them.
// [NewCatalog] returns the gRPC service that lists and removes modules.
//
// Agents store, transfer and delete the modules.
//
//test:core
package modules
