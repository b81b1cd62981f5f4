package view

import (
	"time"
)

// Burst is the shortest time between two rounds that look at all nodes, so that several nodes that
// register together are handled together.
const Burst = 250 * time.Millisecond

// CallTimeout limits how long a node may take to answer a short call.
const CallTimeout = time.Second

// SendAtOnce limits how many nodes are called in parallel when a call goes to all of them.
const SendAtOnce = 32

// SendTimeout limits how long each of these nodes may take.
const SendTimeout = 3 * time.Second

// CopiesTimeout limits how long a voter may take to send its copies, since recovery waits for it.
const CopiesTimeout = time.Second

// UnseenWithin is how long a new leader waits for nodes that don't answer, for example after a
// power failure of all hosts. Their instances would miss an update.
const UnseenWithin = 30 * time.Second

// MostNamed limits how many nodes or instances are named.
const MostNamed = 3

// FirstLook is the shortest pause before a caller looks at the instances again.
const FirstLook = 10 * time.Millisecond
