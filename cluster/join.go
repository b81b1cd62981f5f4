package cluster

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/retry"
)

const (
	// Delay between attempts to join; it grows from the first to the second value, with jitter.
	joinAgainSoon = 500 * time.Millisecond
	joinAgainLate = 15 * time.Second
	// How many nodes dial a missing one in each round, on average.
	dialers = 5
)

// joiner dials the nodes that gossip misses, and remembers the known ones.
type joiner struct {
	cfg       Config
	peers     *peerFile
	changes   *changes
	id        *idKeeper
	roster    *roster
	seats     *seatKeeper
	admission *admission
	finder    *finder
	gossip    *gossip
}

// run dials the seeds until this node has joined others, and from then on every known node that is
// missing. memberlist forgets dead nodes after a while, so without this a cluster would stay split
// after a long partition.
//
// It returns early only if a seed rejects this node for a reason that retrying won't fix.
func (j *joiner) run(ctx context.Context) error {
	wait := &retry.Backoff{First: joinAgainSoon, Most: joinAgainLate, Jitter: 0.3}
	alone := true
	if !j.waitNamed(ctx) {
		return nil
	}
	for {
		// This comes first: any cluster would accept a node that announces no cluster id.
		if err := j.gossip.tellChanges(); err != nil {
			j.cfg.Log.DebugContext(ctx, "gossip has not announced this node's cluster id and addresses yet", "err", err)
		} else if err := j.dial(ctx, j.turns(j.missing())); err != nil {
			return err
		}
		j.rememberPeers()
		if was := alone; was != j.roster.isAlone() {
			alone = !was
			wait.Reset()
		}
		if !j.pause(ctx, wait) {
			return nil
		}
	}
}

// pause waits until it is time to dial again. It returns false if ctx ends first.
func (j *joiner) pause(ctx context.Context, wait *retry.Backoff) bool {
	for {
		select {
		case <-time.After(wait.Next()):
			return true
		case <-j.roster.redial:
			// All nodes notice the death together, but one that dials the returned node is enough.
			// The random delay lets most of them hear of it first.
			wait.Reset()
		case <-ctx.Done():
			return false
		}
	}
}

// waitNamed waits until the cluster that this node founded alone has an id, or ctx ends. After a
// crash before the id was written, the founder elects itself and writes it. If it joined another
// cluster first, it would take that one's id and lead a second cluster under it.
func (j *joiner) waitNamed(ctx context.Context) bool {
	for {
		changed := j.changes.next()
		if voters := j.seats.configuredVoters(); j.id.get() != "" || len(voters) != 1 || voters[0] != j.cfg.NodeID {
			return true
		}
		select {
		case <-changed:
		case <-time.After(100 * time.Millisecond): // some changes of the log don't wake this loop
		case <-ctx.Done():
			return false
		}
	}
}

// Missing returns the gossip addresses to dial: known nodes that are absent but didn't leave, and
// the seeds while this node is alone, a node is missing, or only new nodes have found each other.
func (c *Cluster) Missing() []string { return c.joiner.missing() }

// missing implements [Cluster.Missing].
func (j *joiner) missing() []string { return j.roster.absent(j.peers.addresses()) }

// turns returns the targets that this node dials in this round, in random order. All nodes miss a
// dead one, but it is enough if a few find it when it returns.
func (j *joiner) turns(targets []string) []string {
	alive := max(1, j.roster.alive())
	targets = slices.DeleteFunc(targets, func(string) bool { return rand.N(alive) >= dialers }) //nolint:gosec // not secret
	rand.Shuffle(len(targets), func(i, j int) { targets[i], targets[j] = targets[j], targets[i] })
	return targets
}

// dial joins the targets that are still missing when it is their turn. The first that answers
// usually knows where the others are.
func (j *joiner) dial(ctx context.Context, targets []string) error {
	var failed string
	var why error
	for len(targets) > 0 {
		addr := targets[0]
		targets = targets[1:]
		alone := j.roster.isAlone()
		j.admission.refused(nil)
		_, err := j.gossip.list.Join([]string{addr})
		if err == nil {
			missing := j.missing()
			targets = slices.DeleteFunc(targets, func(addr string) bool { return !slices.Contains(missing, addr) })
		}
		if err == nil && alone { // from now on, the others dial them too
			targets = j.turns(targets)
		}
		switch {
		case err == nil && alone:
			j.cfg.Log.InfoContext(ctx, "joined", "addr", addr)
		case err == nil:
		case alone && slices.Contains(j.cfg.Join, addr) &&
			j.admission.wasRefused(err) && j.willLast(ctx, j.admission.lastRefusal()):
			return j.admission.lastRefusal()
		default:
			j.cfg.Log.DebugContext(ctx, "a missing node is still unreachable", "addr", addr, "err", err)
			failed, why = addr, err
		}
	}
	if why != nil && j.roster.isAlone() { // one line is enough, however many nodes are missing
		j.cfg.Log.WarnContext(ctx, "could not join; retrying", "addr", failed, "err", j.cfg.ports().Explain(failed, oneLine(why)))
	}
	return nil
}

// oneLine returns memberlist's error in one line. It lists one error for each address of a name.
func oneLine(err error) error {
	list, ok := errors.AsType[interface {
		error
		WrappedErrors() []error
	}](err)
	if !ok {
		return err
	}
	var texts []string
	for _, one := range list.WrappedErrors() {
		texts = append(texts, one.Error())
	}
	return errors.New(strings.Join(texts, "; "))
}

// willLast reports whether retrying won't fix a refusal. The other node with this node's name may
// be gone or have a new name, and gossip notices that only after seconds.
func (j *joiner) willLast(ctx context.Context, refusal error) bool {
	taken, ok := errors.AsType[*NameTakenError](refusal)
	return !ok || j.finder.nameAt(ctx, taken.NodeID, taken.Addr) == taken.Name
}

// rememberPeers writes the known nodes to disk, except for those that left.
func (j *joiner) rememberPeers() {
	now := map[string]string{}
	var left []string
	for id, m := range j.roster.all() {
		switch {
		case m.Self:
		case m.State == stateLeft:
			left = append(left, id)
		default:
			now[id] = m.GossipAddr
		}
	}
	if err := j.peers.update(now, left); err != nil {
		j.cfg.Log.Warn("could not write the known nodes to disk", "err", err)
	}
}
