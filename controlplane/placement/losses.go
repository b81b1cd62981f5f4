package placement

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// lossPause is how long an instance waits for a spare node after it has lost two in a row.
	// Meanwhile, these nodes can restart, and others can take their votes.
	lossPause = time.Minute
	// leastAlive is the number of nodes that keep a quorum if one more fails.
	leastAlive = 3
)

// Loss describes a node that was lost while it had an instance, and is still down.
type Loss struct {
	Name string
	At   time.Time
}

// CheckLosses returns an error if an instance must wait, because its guest may be what ends its
// nodes. down has its losses in a row, oldest first. alive is the number of live nodes, and spare
// has the ids of those whose loss would end no quorum. Unless only is nil, the instance must move
// to one of these nodes.
//
// Dead nodes can't say why they died, and two hosts may fail by chance. So the instance gets a
// third node, but never a fourth. It gets a spare node at once, and any other one after a pause.
func CheckLosses(down []Loss, alive int, spare []string, now time.Time) (only []string, _ error) {
	if len(down) < 2 {
		return nil, nil
	}
	until := "one of them is back, or removed with `wasmatrix node remove`"
	if len(down) == 2 && alive >= leastAlive {
		if now.Sub(down[1].At) >= lossPause {
			return nil, nil
		}
		if len(spare) > 0 {
			return spare, nil
		}
		until = "the cluster can lose another node, a minute has passed, or " + until
	}
	names := make([]string, len(down))
	for n, loss := range down {
		names[n] = loss.Name
	}
	return nil, fmt.Errorf("its guest may be what ended the nodes %s, which failed one after another with it; "+
		"it doesn't move until %s", strings.Join(names, ", "), until)
}

// OnlySpare makes the candidates refuse an instance that [CheckLosses] has restricted to others.
func OnlySpare(all []Candidate, only []string) []Candidate {
	for n, c := range all {
		if only != nil && c.Refusal == "" && !slices.Contains(only, c.NodeID) {
			all[n].Refusal = "a quorum needs it, so an instance that has lost two nodes in a row waits up to a minute"
		}
	}
	return all
}
