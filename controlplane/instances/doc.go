// Package instances places, starts, moves and stops instances during one term of a leader.
//
// The [Placer] chooses nodes, and [Parts] holds the parts that send orders. The [Starter] and the
// [Stopper] carry out the orders of users. The [Mover] takes instances off lost and drained nodes,
// and the [Balancer] decides about drains and optional moves. [Leases] keeps an instance from
// running twice if it must not. [NewScheduleService] returns the gRPC service for scheduled runs.
//
// Each part reserves what it plans in the ledger, calls the agent without a lock, and enters the
// answer into the ledger.
//
// Package apps decides which instances a release or an update needs, and package nodes which nodes
// are lost.
//
//test:core
package instances
