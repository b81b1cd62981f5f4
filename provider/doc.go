// Package provider runs capability providers on a node, and calls those on other nodes.
//
// The leader sends each node the table of providers: their configuration, and which nodes run them
// ([Host.Set]). The node stores the table on disk, so its guests can use providers without a
// leader. It opens its own providers in the background and keeps retrying. While a backend is
// unreachable, calls to it fail within the provider's timeout; nothing else is affected.
//
// A [Host] is the [capability.Directory] of the sessions on its node. It calls local providers
// directly, and the others through the agents that run them. Those check the grant again and never
// forward a call. If a node fails, the call is retried on another one, unless it may have been
// carried out and repeating it could do harm. The guest then gets an error that says so.
//
// Each type of provider has a driver in its file NAME.go, which opens its engines, and sends and
// serves its calls between nodes.
//
// Grants are checked by package capability, and data is stored by the engines in the directory
// store.
//
//test:core
package provider
