package placement

import (
	"fmt"
	"strings"
	"time"
)

const (
	// lossPause is how long an instance waits after it has lost two nodes in a row. Meanwhile,
	// these nodes can restart, and others can take their votes.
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
// nodes. down has its losses in a row, oldest first. alive is the number of live nodes.
//
// Dead nodes can't say why they died, and two hosts may fail by chance. So the instance gets a
// third node if the cluster can spare one, but never a fourth.
func CheckLosses(down []Loss, alive int, now time.Time) error {
	if len(down) < 2 {
		return nil
	}
	until := "one of them is back, or removed with `wasmatrix node remove`"
	if len(down) == 2 && alive >= leastAlive {
		if now.Sub(down[1].At) >= lossPause {
			return nil
		}
		until = "a minute has passed, or " + until
	}
	names := make([]string, len(down))
	for n, loss := range down {
		names[n] = loss.Name
	}
	return fmt.Errorf("its guest may be what ended the nodes %s, which failed one after another with it; it doesn't move until %s",
		strings.Join(names, ", "), until)
}
