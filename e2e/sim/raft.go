package sim

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// The timing of Raft, as in package cluster.
const (
	pace     = 10 * time.Millisecond // simulation step, and latency between voters
	lease    = 500 * time.Millisecond
	election = 500 * time.Millisecond
)

var (
	errNotLeader = errors.New("node is not the leader")
	errDeposed   = errors.New("leadership lost while committing log")
)

// quorum simulates Raft among the voters. It gives the same guarantees as Raft, but no stronger
// ones. An isolated leader keeps leading until its lease expires, or as long as it is frozen. Its
// uncommitted entries may survive or not. Followers lag behind. After a restart, a node has its
// votes and its log, but doesn't know which entries are committed.
type quorum struct {
	net    *network
	random *rand.Rand // used in a deterministic order, by one goroutine

	mu      sync.Mutex // guards what follows
	voters  []*voter   // in the order of their numbers
	stepped chan struct{}
	changed time.Time // when the voters last changed
}

// voter is the Raft state of a node.
type voter struct {
	id, addr string

	// Persistent state.
	term, votedIn uint64
	log           []entry

	// Volatile state.
	life     *life // nil while its process is not running
	commit   int   // number of entries that are known to be committed
	applied  int
	leader   string // id, or empty if unknown
	leads    bool
	heard    time.Time     // last contact with a leader, or last vote
	patience time.Duration // election timeout
	acked    map[*voter]time.Time
	match    map[*voter]int
}

// entry is a log entry. It has no data if it is a barrier or the first entry of a new leader.
type entry struct {
	term uint64
	data []byte
}

func newQuorum(seed uint64, net *network) *quorum {
	return &quorum{net: net, random: rand.New(rand.NewPCG(seed, 0x7261667)), stepped: make(chan struct{})}
}

// start starts a voter with a new life.
func (q *quorum) start(v *voter, l *life) {
	q.mu.Lock()
	defer q.mu.Unlock()
	v.life, v.commit, v.applied, v.leader, v.leads = l, 0, 0, "", false
	q.waitLocked(v)
}

func (q *quorum) end(v *voter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	v.life, v.leads = nil, false
}

// term returns the highest term that a voter knows or has voted in.
func (q *quorum) term(v *voter) uint64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return max(v.term, v.votedIn)
}

func (q *quorum) waitLocked(v *voter) {
	v.heard, v.patience = time.Now(), election+time.Duration(q.random.Int64N(int64(election)))
}

func (q *quorum) majority() int { return len(q.voters)/2 + 1 }

// step performs one step of the simulation.
func (q *quorum) step() {
	q.mu.Lock()
	defer q.mu.Unlock()
	awake := q.awakeLocked()
	for _, v := range awake {
		if v.leads {
			q.leadLocked(v, awake)
		} else if time.Since(v.heard) > v.patience {
			q.waitLocked(v)
			q.standLocked(v, false)
		}
	}
	for _, v := range awake {
		q.applyLocked(v)
	}
	close(q.stepped)
	q.stepped = make(chan struct{})
}

func (q *quorum) awakeLocked() []*voter {
	return slices.DeleteFunc(slices.Clone(q.voters), func(v *voter) bool { return v.life == nil || q.net.isFrozen(v.addr) })
}

// leadLocked replicates a leader's log to the followers. The leader steps down if it has lost
// contact with the majority.
func (q *quorum) leadLocked(v *voter, awake []*voter) {
	v.acked[v], v.match[v] = time.Now(), len(v.log)
	for _, p := range awake {
		if p == v || !q.net.open(v.addr, p.addr) {
			continue
		}
		back := q.net.open(p.addr, v.addr)
		if p.term > v.term {
			if back {
				v.term = p.term
				q.deposeLocked(v)
				return
			}
			continue
		}
		p.term, p.leader, p.leads = v.term, v.id, false
		q.waitLocked(p)
		p.follow(v)
		if back {
			v.acked[p], v.match[p] = time.Now(), len(v.log)
		}
	}
	current := 0
	for _, at := range v.acked {
		if time.Since(at) < lease {
			current++
		}
	}
	if current < q.majority() {
		q.deposeLocked(v)
		return
	}
	matched := make([]int, 0, len(q.voters))
	for _, p := range q.voters {
		matched = append(matched, v.match[p])
	}
	slices.Sort(matched)
	if n := matched[len(matched)-q.majority()]; n > v.commit && v.log[n-1].term == v.term {
		v.commit = n
	}
}

// follow replicates a leader's log and commit index.
func (v *voter) follow(leader *voter) {
	same := 0
	for same < len(v.log) && same < len(leader.log) && v.log[same].term == leader.log[same].term {
		same++
	}
	if same < len(leader.log) { // replace conflicting entries
		v.log = append(slices.Clone(v.log[:same]), leader.log[same:]...)
	}
	v.commit = max(v.commit, min(leader.commit, len(leader.log)))
}

func (q *quorum) deposeLocked(v *voter) {
	v.leads, v.leader = false, ""
	q.waitLocked(v)
}

// standLocked holds an election, and reports whether the voter won. Nodes that have a leader don't
// vote, unless that leader transfers its leadership.
func (q *quorum) standLocked(v *voter, handed bool) bool {
	v.leader = ""
	term := v.term + 1
	var votes []*voter
	for _, p := range q.awakeLocked() {
		switch {
		case p != v && !q.net.joined(v.addr, p.addr):
		case p.term >= term || p.votedIn >= term || !v.upToDate(p):
		case p != v && !handed && (p.leads || p.leader != "" && time.Since(p.heard) < election):
		default:
			votes = append(votes, p)
		}
	}
	if len(votes) < q.majority() {
		for _, p := range q.awakeLocked() { // learn of later terms
			if q.net.joined(p.addr, v.addr) {
				v.term = max(v.term, p.term)
			}
		}
		return false
	}
	for _, p := range votes {
		p.term, p.votedIn, p.leads, p.leader = term, term, false, ""
		q.waitLocked(p)
	}
	v.leads, v.leader = true, v.id
	v.acked, v.match = map[*voter]time.Time{}, map[*voter]int{}
	for _, p := range votes {
		v.acked[p] = time.Now()
	}
	v.log = append(slices.Clone(v.log), entry{term: term})
	return true
}

func (v *voter) upToDate(other *voter) bool {
	ours, theirs := v.lastTerm(), other.lastTerm()
	return ours > theirs || ours == theirs && len(v.log) >= len(other.log)
}

func (v *voter) lastTerm() uint64 {
	if len(v.log) == 0 {
		return 0
	}
	return v.log[len(v.log)-1].term
}

func (q *quorum) applyLocked(v *voter) {
	for ; v.applied < v.commit; v.applied++ {
		if e := v.log[v.applied]; e.data != nil {
			if err, refused := v.life.fsm.Apply(&raft.Log{Index: uint64(v.applied + 1), Term: e.term,
				Data: e.data}).(error); refused {
				v.life.refused[v.applied] = err
			}
		}
	}
}

// handOver transfers leadership to another voter, and reports whether that succeeded.
func (q *quorum) handOver(from *voter) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !from.leads {
		return false
	}
	for _, i := range q.random.Perm(len(q.voters)) {
		to := q.voters[i]
		if to == from || to.life == nil || from.match[to] < len(from.log) || !q.net.open(from.addr, to.addr) {
			continue
		}
		if to.term == from.term && q.standLocked(to, true) {
			return true
		}
	}
	return false
}

// leader returns the leader with the highest term, or nil.
func (q *quorum) leader() *voter {
	q.mu.Lock()
	defer q.mu.Unlock()
	var found *voter
	for _, v := range q.voters {
		if v.leads && v.life != nil && (found == nil || v.term > found.term) {
			found = v
		}
	}
	return found
}

// commit appends a command to the leader's log, and returns when it has been applied.
func (q *quorum) commit(ctx context.Context, v *voter, l *life, cmd *pb.Command) error {
	var data []byte
	if cmd != nil {
		var err error
		if data, err = proto.Marshal(cmd); err != nil {
			return err
		}
	}
	q.mu.Lock()
	if !v.leads || v.life != l {
		q.mu.Unlock()
		return errNotLeader
	}
	term, at := v.term, len(v.log)
	v.log = append(slices.Clone(v.log), entry{term, data})
	q.mu.Unlock()
	return q.await(ctx, func() (bool, error) {
		switch {
		case v.life != l:
			return true, errNotLeader
		case v.applied > at && v.log[at].term == term:
			return true, l.refused[at]
		case !v.leads || v.term != term:
			return true, errDeposed
		}
		return false, nil
	})
}

// verify returns when a majority has confirmed, after the call, that v is the leader.
func (q *quorum) verify(ctx context.Context, v *voter, l *life) error {
	asked := time.Now()
	q.mu.Lock()
	term := v.term
	q.mu.Unlock()
	return q.await(ctx, func() (bool, error) {
		if !v.leads || v.life != l || v.term != term {
			return true, errNotLeader
		}
		since := 0
		for _, at := range v.acked {
			if at.After(asked) {
				since++
			}
		}
		return since >= q.majority(), nil
	})
}

// await calls done after each step until it returns true.
func (q *quorum) await(ctx context.Context, done func() (bool, error)) error {
	for {
		q.mu.Lock()
		yes, err := done()
		stepped := q.stepped
		q.mu.Unlock()
		if yes {
			return err
		}
		select {
		case <-stepped:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
