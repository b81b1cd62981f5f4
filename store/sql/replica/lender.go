package replica

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// lender is the leader's side of the loans.
type lender struct {
	granted, commits atomic.Uint64

	mu sync.Mutex // guards of
	// of has each loan from its grant until its holder has stopped reading.
	of map[key]*lent
}

func (r *lender) find(k key) *lent {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.of[k]
}

// add reports false if the loan's database has ended. Its successor may have a loan by then.
func (r *lender) add(l *lent) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !l.db.valid() {
		return false
	}
	if r.of == nil {
		r.of = map[key]*lent{}
	}
	r.of[l.db.key] = l
	r.granted.Add(1)
	return true
}

func (r *lender) remove(l *lent) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.of, l.db.key)
	close(l.over)
}

// awaitShown waits until no holder can answer a new read with fewer transactions of a database. The
// leader calls it before it reveals them, or a later read on the holder would go back in time.
func (r *lender) awaitShown(ctx context.Context, k key, transactions uint64) error {
	if l := r.find(k); l != nil {
		return l.awaitShown(ctx, transactions)
	}
	return nil
}

// awaitAllShown is like awaitShown, for all that this node has applied.
func (r *lender) awaitAllShown(ctx context.Context) error {
	r.mu.Lock()
	all := map[*lent]uint64{}
	for _, l := range r.of {
		all[l] = l.db.file.State().Transactions
	}
	r.mu.Unlock()
	for l, transactions := range all {
		if err := l.awaitShown(ctx, transactions); err != nil {
			return err
		}
	}
	return nil
}

// awaitHolders is like [lender.awaitAllShown], on any replica.
func (g *Group) awaitHolders(ctx context.Context, s *seat) error {
	leader, self := g.Leader()
	if self {
		return g.lender.awaitAllShown(ctx)
	}
	request := &pb.CopyRequest{Kind: pb.CopyRequest_KIND_SHOWN, Index: s.State.applied.Load()}
	if _, err := g.askNode(ctx, leader, request); err != nil {
		retry.Pause(ctx, 2*lease) // the present leases end meanwhile
	}
	return ctx.Err()
}

// holderLine is the leader's end of a line on which a voter borrows.
type holderLine struct {
	*line

	group  *Group
	seat   *seat
	hangUp context.CancelFunc
	pinged time.Time
	asked  sync.Map // by id, the context.CancelCauseFunc of each loan that waits or lasts
}

var errReturned = errors.New("the holder has returned the loan")

// take handles a message of the holder. It waits for nothing but the disk.
func (h *holderLine) take(ctx context.Context, m *pb.LoanMessage) {
	l := h.group.lender.find(key{m.GetProviderId(), m.GetName()})
	if l != nil && l.id != m.GetId() {
		l = nil
	}
	if m.GetKind() == pb.LoanMessage_KIND_PING || time.Since(h.pinged) >= pingEvery { // pings wait behind entries
		h.pinged = time.Now()
		h.tell(&pb.LoanMessage{Kind: pb.LoanMessage_KIND_PING})
	}
	switch kind := m.GetKind(); {
	case kind == pb.LoanMessage_KIND_BORROW:
		ctx, end := context.WithCancelCause(ctx)
		h.asked.Store(m.GetId(), end)
		h.group.commits.Go(func() {
			defer h.asked.Delete(m.GetId())
			defer end(nil)
			h.refuse(m, h.lend(ctx, m, end))
		})
	case kind == pb.LoanMessage_KIND_RETURN:
		if end, is := h.asked.Load(m.GetId()); is {
			end.(context.CancelCauseFunc)(errReturned)
		}
	case kind == pb.LoanMessage_KIND_CONFIRM && m.GetId() == 0:
		h.group.commits.Go(func() { h.refuse(m, h.confirm(ctx, m)) })
	case kind == pb.LoanMessage_KIND_CONFIRM && l == nil:
		h.refuse(m, errLoanOver)
	case l == nil: // the holder has been told that the loan is over
	case kind == pb.LoanMessage_KIND_CONFIRM:
		h.group.commits.Go(func() { h.refuse(m, l.renew(ctx, answerTo(m))) })
	case kind == pb.LoanMessage_KIND_ENTRY:
		l.receive(m)
	case kind == pb.LoanMessage_KIND_SHOWN:
		l.noteShown(m.GetCommits())
	}
}

// tell never waits. The line ends if it would lose the message.
func (h *holderLine) tell(m *pb.LoanMessage) {
	if !h.offer(aboutLoan(m)) {
		h.hangUp()
	}
}

// refuse answers a request with an error, unless that is nil.
func (h *holderLine) refuse(ask *pb.LoanMessage, why error) {
	if why != nil {
		m := answerTo(ask)
		m.Failure = failureOf(why)
		h.tell(m)
	}
}

// open returns the confirmed database of a request, which the caller must release.
func (h *holderLine) open(ctx context.Context, ask *pb.LoanMessage) (*database, error) {
	d, err := h.group.use(ctx, key{ask.GetProviderId(), ask.GetName()})
	if err == nil && (d.seat != h.seat || d.term != ask.GetTerm()) {
		h.group.release(d)
		return nil, d.gone()
	}
	return d, err
}

// lend takes the turn like any writer, and keeps it for the holder until the loan is over. It
// returns an error if it has granted nothing.
func (h *holderLine) lend(ctx context.Context, ask *pb.LoanMessage, end context.CancelCauseFunc) error {
	d, err := h.open(ctx, ask)
	if err != nil {
		return err
	}
	defer h.group.release(d)
	c := claim{
		patience: ask.GetPatience().AsDuration(), busyTimeout: (*time.Duration)(ask.BusyTimeoutNanoseconds), urgent: ask.GetUrgent(),
		process: fenceOf(ask).process(),
	}
	if err := d.takeTurn(ctx, c); err != nil {
		return err
	}
	endTurn := d.endTurn
	defer func() { endTurn() }()
	if d.newest().wait(ctx) != nil {
		return d.gone()
	}
	if err := d.mayLend(ask.GetHolderId()); err != nil {
		return err
	}
	if err := h.group.checkFence(fenceOf(ask)); err != nil {
		return err
	}
	grant, base := d.describeFor(ask)
	l := newLent(d, h, ask, base, end)
	if !h.group.lender.add(l) {
		return d.gone()
	}
	defer h.group.lender.remove(l)
	if err := l.renew(ctx, grant); err != nil {
		return err
	}
	why := l.run(ctx)
	if !errors.Is(context.Cause(ctx), errReturned) && l.ignored.Load() < mostRecalls { // a silent holder has had its time
		endTurn = d.keepTurnForRedo
	}
	l.finish(ctx, why)
	return nil
}

// confirm answers a voter that reads without a loan. Its copy may be behind this one, or ahead.
func (h *holderLine) confirm(ctx context.Context, ask *pb.LoanMessage) error {
	d, err := h.open(ctx, ask)
	if err != nil {
		return err
	}
	defer h.group.release(d)
	if !await(ctx, d.seat, ask.GetIndex()) {
		return d.gone()
	}
	m, now := d.describeFor(ask)
	if h.group.lender.awaitShown(ctx, d.key, now.Transactions) != nil || !d.valid() {
		return d.gone()
	}
	m.Failure = failureOf(d.mayLend(ask.GetHolderId()))
	h.tell(m)
	return nil
}

// describeFor returns the state of the file, and an answer that describes it.
func (d *database) describeFor(ask *pb.LoanMessage) (*pb.LoanMessage, pages.State) {
	index, now := d.seat.State.lastChange(d.stored)
	if ask.GetIndex() < index { // followers learn of a commit with the next entry
		d.seat.Raft.Barrier(time.Second)
	}
	m := answerTo(ask)
	m.Index, m.Sum = index, now.Sum
	return m, now
}

// lastChange returns the state of a database, and an entry from which on it has had that state.
// Replicas can't compare their counts of transactions, which may restart after a deletion.
func (f *fsm) lastChange(s *stored) (index uint64, _ pages.State) {
	f.applying.Lock()
	defer f.applying.Unlock()
	return cmp.Or(s.changed, f.applied.Load()), s.file.State()
}

// mayLend returns an error if the leader should run the statements of a node itself.
func (d *database) mayLend(holderID string) error {
	why := d.group.Full() // only the leader can tell how much room a deletion may take
	switch {
	case !d.isLendable() || d.tip().size == 0:
		why = errors.New("the database doesn't exist, or isn't one of a process")
	case !slices.Contains(raftlink.Voters(d.seat.Raft), holderID):
		why = errors.New("the node of the process has no vote")
	case d.file.Damage() != nil:
		why = errors.New("the leader's copy of the database is damaged")
	case why == nil:
		return nil
	}
	return noLoan(why)
}

// isLendable reports whether a database is of a kind that may be lent. Volumes hold the fences.
func (k key) isLendable() bool { return !k.isObject() && !capability.IsVolume(k.provider, k.name) }
