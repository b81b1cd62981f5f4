package chaos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// hostSize is the disk and the memory of a host, in MiB.
type hostSize struct{ disk, memory uint64 }

// unevenHosts are the hosts of a storm with [Storm.Uneven]. The last one can't hold the ballast
// beside the reserves of its disk.
var unevenHosts = []hostSize{{1024, 1024}, {1536, 768}, {2048, 1536}, {3072, 2048}, {250, 512}}

const (
	// ballastBytes is enough data for the cluster to wait 16 s for a missing voter.
	ballastBytes = 128 << 20
	// movesWithin limits how long it may take to copy the data, or to verify and delete a copy.
	movesWithin = 4 * time.Minute
)

// voting returns the voters, as the first node that answers knows them, or nil.
func (f *field) voting(ctx context.Context) []*rig.Node {
	for _, n := range f.nodes {
		ctx, cancel := context.WithTimeout(ctx, answerWithin)
		status, err := f.links[n].control.GetClusterStatus(ctx, &pb.GetClusterStatusRequest{})
		if cancel(); err == nil {
			return slices.DeleteFunc(slices.Clone(f.nodes), func(n *rig.Node) bool {
				return !slices.Contains(status.GetVoters(), n.Name)
			})
		}
	}
	return nil
}

// storeBallast stores the data that makes a vote expensive to move. Then it keeps a voter down
// until it is replaced, so that the first round finds a former voter that still has its copy.
func (r *run) storeBallast(ctx context.Context) error {
	const blobs = 16
	for n := range blobs {
		if err := poll(ctx, r.FormsWithin, func() error {
			noise := io.LimitReader(rand.NewChaCha8([32]byte{byte(n)}), ballastBytes/blobs)
			_, err := blobShelf{r.field}.client(0).Put(ctx, "ballast", fmt.Sprint(n), noise, capability.PutOptions{})
			return err
		}); err != nil {
			return fmt.Errorf("store the ballast: %w", err)
		}
	}
	if err := r.healed(ctx); err != nil {
		return err
	}
	voters := r.field.voting(ctx)
	if len(voters) == 0 {
		return errors.New("no node names the voters")
	}
	former, began := voters[r.Seed%uint64(len(voters))], time.Now()
	former.Kill()
	if err := poll(ctx, movesWithin, func() error {
		if voters = r.field.voting(ctx); len(voters) != r.field.voters || slices.Contains(voters, former) {
			return fmt.Errorf("%s is down, and the voters are %v", former.Name, names(voters))
		}
		return nil
	}); err != nil {
		return err
	}
	r.field.logf("%s was replaced after %s; the voters are %v", former.Name, time.Since(began).Round(time.Second), names(voters))
	former.Restart()
	return r.healed(ctx)
}

// checkSmallHost returns an error if the host that is too small votes, or has got any of the data.
func (r *run) checkSmallHost(ctx context.Context) error {
	small, voters := r.field.nodes[len(r.field.nodes)-1], r.field.voting(ctx)
	r.field.logf("  the voters are %v", names(voters))
	if files := copiesOn(small); len(files) > 0 || slices.Contains(voters, small) {
		return fmt.Errorf("%s is too small, but the voters are %v, and it has %.300s", small.Name, names(voters), fmt.Sprint(files))
	}
	return nil
}

// tidied waits until only the voters have copies of the data, and a rebalance has nothing to move.
// The data must still be complete then.
func (r *run) tidied(ctx context.Context) error {
	err := poll(ctx, movesWithin, func() error {
		voters := r.field.voting(ctx)
		for _, n := range r.field.nodes {
			if files := copiesOn(n); len(files) > 0 != slices.Contains(voters, n) {
				return fmt.Errorf("the voters are %v, and %s has %.300s", names(voters), n.Name, fmt.Sprint(files))
			}
		}
		var result struct{ Moves []any }
		if _, err := r.load.ask(r.field.nodes[0], &result, "node", Rebalance); err != nil {
			return err
		}
		return rig.Want("the moves of a rebalance", len(result.Moves), 0)
	})
	if err != nil {
		return err
	}
	found, err := r.settled(ctx, r.Shape.Rounds)
	if found = slices.Concat(found, r.auditClerks(ctx, r.Shape.Rounds), r.audit(ctx, r.Shape.Rounds)); len(found) > 0 {
		return errors.Join(err, violations(found))
	}
	return errors.Join(err, r.healed(ctx))
}

// copiesOn returns the files and directories in which a node keeps replicated data.
func copiesOn(n *rig.Node) []string {
	blobs, _ := filepath.Glob(filepath.Join(n.DataDir, "blobs", "??", "*")) // the pattern is valid
	return slices.Concat(pathsOf(n, KeysLog), pathsOf(n, DatabasesLog), pathsOf(n, DatabaseFiles), blobs)
}
