package chaos

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

const (
	// hunted is the number of leaders in a hunt. Only some die between a commit and its answer.
	hunted = 8
	// frozenFor is long enough for the others to elect a leader and commit something.
	frozenFor = 4 * time.Second
)

type hunt struct{}

// Inject kills and restarts leaders of the databases, and freezes every third one instead. Each has
// some time to get busy first.
func (hunt) Inject(n *nemesis, f Fault, _ []*rig.Node) (struck []*rig.Node, _ []step) {
	ctx, random := context.Background(), rand.New(rand.NewPCG(uint64(f.At), uint64(f.Lasts)))
	for i := range hunted {
		var leader *rig.Node
		if err := poll(ctx, joinsWithin, func() error {
			if leader = n.field.databaseLeader(ctx, n.down); leader == nil {
				return errors.New("the databases have no leader")
			}
			return nil
		}); err != nil {
			n.field.t.Errorf("hunt: after %v and %s: %v", names(struck), joinsWithin, err)
			break
		}
		<-time.After(time.Second + time.Duration(random.Int64N(int64(time.Second))))
		if struck = append(struck, leader); i%3 == 2 {
			leader.Pause()
			<-time.After(frozenFor)
			leader.Continue()
		} else {
			leader.Kill()
			leader.Restart()
		}
	}
	return struck, nil
}
