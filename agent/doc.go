// Package agent runs WebAssembly instances on one node. It supervises them, applies their restart
// policies and reports every change to the voters.
//
//   - The agent is the authority on its own instances. Each change produces a new, immutable record
//     with a sequence number. All copies elsewhere are derived from these records (facts.go).
//   - One goroutine takes each live instance through its whole life, so nothing about an instance
//     happens in two places at once (supervise.go).
//   - All guests start, run and end in the same way (guest.go). An instance runs one as a command
//     (command.go), one for each HTTP request (handlers.go), or one at each time of a schedule
//     (schedule.go).
//   - Orders are fenced: the agent rejects an order whose term is lower than the highest it has
//     seen, so a deposed leader can't change anything (orders.go).
//
// Instance records, the highest term and the node's epoch are in a journal on disk, so a restarted
// agent resumes what ran before (recovery.go). Modules are in the module store, the engine caches
// compiled code, and the node keeps the configuration of its providers. Guest memory and output
// are only in memory and are lost when the agent ends.
//
// The agent decides nothing about other nodes: it doesn't place, move or recover instances.
//
//test:core
package agent
