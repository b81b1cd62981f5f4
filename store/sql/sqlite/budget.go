package sqlite

import (
	"sync/atomic"

	"github.com/wasmatrix/wasmatrix/internal/ram"
)

// Budget limits the memory and the CPU time of all connections to a database.
type Budget struct {
	node *ram.Budget  // may be nil
	app  string       // is charged there
	used atomic.Int64 // bytes
	// refused is nil unless the connections give way.
	refused func(error) error

	cores  Cores // of the node
	places slots
	// next admits one slow statement at a time to the queues for cores and places. So the databases
	// of an app take turns however many statements they have, and a new statement has few ahead of it.
	next slots
}

// NewBudget returns the budget of a database.
func NewBudget(cores Cores) *Budget {
	return &Budget{cores: cores, places: make(slots, cores.perDatabase), next: make(slots, 1)}
}
