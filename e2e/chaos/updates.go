package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// updatesEvery is the maximum pause between two updates.
const updatesEvery = 4 * time.Second

// keepUpdating updates groups until ctx ends. Half of the commands are killed within a second.
func (l *load) keepUpdating(ctx context.Context, round int, groups []string) {
	random := rand.New(rand.NewPCG(l.seed, uint64(round)<<32|0xf1ee7))
	for waitUntil(ctx, time.Now().Add(time.Duration(random.Int64N(int64(updatesEvery))))) == nil {
		lives := l.timeout
		if random.IntN(2) == 0 {
			lives = time.Duration(random.Int64N(int64(time.Second)))
		}
		l.field.update(l.field.nodes[random.IntN(len(l.field.nodes))], groups[random.IntN(len(groups))], lives)
	}
}

// update gives a group a new version, and kills the command after some time.
func (f *field) update(via *rig.Node, group string, lives time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), lives)
	defer cancel()
	ended := f.history.Invoke(Event{What: Update, Via: via.Name, Instance: group})
	out, err := via.Command(ctx, "update", "--env", fmt.Sprint("VERSION=", f.versions.Add(1)), group).CombinedOutput()
	if err != nil {
		ended(Unknown, "", fmt.Errorf("%w: %.300s", err, out))
		return
	}
	ended(OK, "", nil)
}

type killInUpdate struct{}

// Inject measures how long an update takes. In the next one, it kills the command and the leader,
// each at a random moment.
func (killInUpdate) Inject(n *nemesis, f Fault, nodes []*rig.Node) ([]*rig.Node, []step) {
	via, began := nodes[0], time.Now()
	n.field.update(via, trafficName, time.Minute)
	took, random := int64(time.Since(began)), rand.New(rand.NewPCG(uint64(f.At), uint64(f.Lasts)))
	leader := n.field.leader(context.Background(), n.down)
	if leader == nil {
		return nil, nil
	}
	commandLives, leaderLives := time.Duration(random.Int64N(took)), time.Duration(random.Int64N(took))
	var command sync.WaitGroup
	command.Go(func() { n.field.update(via, trafficName, commandLives) })
	<-time.After(leaderLives)
	f.Lasts += time.Since(began)
	struck, undo := kill{}.Inject(n, f, []*rig.Node{leader})
	return struck, append(undo, step{f.Lasts, command.Wait})
}
