package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/internal/wake"
)

// Quorum identifies one of the quorums that a cluster has had. Generation counts how often an
// operator founded a new one, and Founder is the node that did it last.
//
// A node holds the Raft state of one quorum, and Raft traffic passes only between nodes of the same
// one. So voters of an abandoned quorum do no harm when they come back.
type Quorum struct {
	Generation uint64 `json:"generation"`
	Founder    string `json:"founder,omitempty"`
}

// newerThan reports whether q replaces the other quorum: the one founded later wins. If both sides
// of a partition founded one, the lower founder id wins, so that all nodes decide alike.
func (q Quorum) newerThan(other Quorum) bool {
	return cmp.Or(cmp.Compare(q.Generation, other.Generation), strings.Compare(other.Founder, q.Founder)) > 0
}

// valid reports whether q is the first quorum or has a founder.
func (q Quorum) valid() bool { return q == (Quorum{}) || q.Generation > 0 && isID(q.Founder) }

// termsPerQuorum separates the Raft terms of successive quorums. Every term of a later quorum is
// higher than any of an earlier one, because agents reject orders of lower terms. At one election
// per second, the terms of a quorum last for 31 years.
const termsPerQuorum = 1_000_000_000

// firstTerm returns the term that a new quorum starts from. known is the highest term seen so far.
func (q Quorum) firstTerm(known uint64) uint64 { return max(q.Generation*termsPerQuorum, known+1) }

// dir returns the directory of a quorum's log and snapshots. Each quorum has its own, so a node
// switches by writing one small file.
func (q Quorum) dir(dataDir string) string {
	if q == (Quorum{}) {
		return dataDir
	}
	return filepath.Join(dataDir, fmt.Sprintf("quorum-%d-%s", q.Generation, q.Founder))
}

func quorumPath(dataDir string) string { return filepath.Join(dataDir, "quorum.json") }

// readQuorum returns the quorum that this node belongs to. Without a file that is the first one.
func readQuorum(dataDir string) (q Quorum, err error) {
	raw, err := os.ReadFile(quorumPath(dataDir))
	if errors.Is(err, fs.ErrNotExist) {
		return Quorum{}, nil
	}
	if err != nil {
		return Quorum{}, fmt.Errorf("read this node's quorum: %w", err)
	}
	err = json.Unmarshal(raw, &q)
	if err != nil || !q.valid() {
		return Quorum{}, fmt.Errorf("%s is damaged (%q): remove it, and the node learns the current quorum from the others",
			quorumPath(dataDir), raw)
	}
	return q, nil
}

// writeQuorum durably assigns this node to a quorum.
func writeQuorum(dataDir string, q Quorum) error {
	raw, err := json.Marshal(q)
	if err != nil {
		return err
	}
	return atomicfile.Write(quorumPath(dataDir), raw)
}

// Quorum returns the quorum that this node belongs to.
func (c *Cluster) Quorum() Quorum { return c.seats.quorum() }

// quorum implements [Cluster.Quorum].
func (k *seatKeeper) quorum() Quorum { return k.current().quorum }

// followAgain is the delay before another attempt to switch quorums, if the first one failed.
const followAgain = time.Second

// followQuorum switches to a newer quorum as soon as one is confirmed.
func (k *seatKeeper) followQuorum(ctx context.Context) error {
	for {
		changed := k.changes.next()
		var again <-chan time.Time
		if err := k.follow(k.roster.newestQuorum()); err != nil {
			k.cfg.Log.ErrorContext(ctx, "could not switch to the new quorum; retrying", "err", err)
			again = time.After(followAgain)
		}
		select {
		case <-changed:
		case <-again:
		case <-ctx.Done():
			return nil
		}
	}
}

// follow switches this node to a newer quorum, without a vote or metadata. The new leader provides
// both. Once the file is written, a restart completes the switch.
func (k *seatKeeper) follow(q Quorum) error {
	k.switching.Lock()
	defer k.switching.Unlock()
	old := k.current()
	if k.closed || !q.newerThan(old.quorum) && !old.shut() {
		return nil
	}
	if q.newerThan(old.quorum) {
		if err := writeQuorum(k.cfg.DataDir, q); err != nil {
			return fmt.Errorf("write the new quorum to disk: %w", err)
		}
		k.cfg.Log.Warn("a new quorum was founded; this node's log of the old one is set aside",
			"generation", q.Generation, "founder", q.Founder, "path", old.quorum.dir(k.cfg.DataDir))
	} else {
		q = old.quorum // Raft is stopped because an earlier attempt failed
	}
	if err := old.close(); err != nil {
		k.cfg.Log.Warn("the old quorum's log was not closed cleanly", "err", err)
	}
	k.fsm.Reset()
	return k.sit(q)
}

// sit opens this node's seat in a quorum. The previous seat must be closed.
func (k *seatKeeper) sit(q Quorum) error {
	s, err := k.openSeat(q)
	if damage.Is(err) && k.replaceable() {
		if err = k.quarantine(q, err); err == nil {
			s, err = k.openSeat(q)
		}
	}
	if err != nil {
		return err
	}
	k.seat.Store(s)
	k.roster.advance(q)
	wake.Up(k.news)
	k.changes.wake()
	return nil
}
