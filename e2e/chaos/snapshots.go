package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

// snapshotsWithin limits how long the voters may take to write their first snapshots. That of the
// metadata is due after up to a minute.
const snapshotsWithin = 5 * time.Minute

// provokeSnapshots writes ballast until each voter has a snapshot of each group. Otherwise a storm
// would need hours until it had any to damage.
func (r *run) provokeSnapshots(ctx context.Context) error {
	via, written := r.field.nodes[0], 0
	ballast := map[Target]func() error{
		MetadataSnapshots: func() (err error) {
			for range 10 {
				written++
				item := Item{Name: "ballast", Value: fmt.Sprint(written)}
				err = errors.Join(err, secrets{r.field.links[via].conn}.Put(ctx, 0, item))
			}
			return err
		},
		KeysSnapshots: func() error {
			const orders = 32
			_, err := r.field.post(ctx, via, "/"+keysName, strings.Repeat("fill ballast\n", orders), orders)
			return err
		},
		DatabaseSnapshots: func() error {
			return r.bank.execute(ctx, via, "other",
				"CREATE TABLE IF NOT EXISTS ballast (noise); REPLACE INTO ballast (rowid, noise) VALUES (1, randomblob(1000000))")
		},
	}
	return poll(ctx, snapshotsWithin, func() (lacking error) {
		for target, write := range ballast {
			for _, n := range r.field.voting(ctx) {
				if pickFile(rand.New(rand.NewPCG(0, 0)), pathsOf(n, target)) == "" {
					lacking = errors.Join(lacking, fmt.Errorf("%s has no %s", n.Name, target), write())
					break
				}
			}
		}
		return lacking
	})
}
