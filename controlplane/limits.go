package controlplane

import (
	"time"
)

// burst is the shortest time between two rounds that look at all nodes, so that several nodes that
// register together are handled together.
const burst = 250 * time.Millisecond

// callTimeout limits how long a node may take to answer a short call.
const callTimeout = time.Second

// sendAtOnce limits how many nodes are called in parallel when a call goes to all of them.
const sendAtOnce = 32

// sendTimeout limits how long each of these nodes may take.
const sendTimeout = 3 * time.Second

// copiesTimeout limits how long a voter may take to send its copies, since recovery waits for it.
const copiesTimeout = time.Second

// unseenWithin is how long a new leader waits for nodes that don't answer, for example after a
// power failure of all hosts. Their instances would miss an update.
const unseenWithin = 30 * time.Second

// mostNamed limits how many nodes or instances are named.
const mostNamed = 3

// firstLook is the shortest pause before a caller looks at the instances again.
const firstLook = 10 * time.Millisecond
