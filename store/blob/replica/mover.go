package replica

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob/content"
	keys "github.com/wasmatrix/wasmatrix/store/kv/replica"
)

const (
	// moverRest is the least time between two rounds, unless a write waits for room.
	moverRest = time.Second
	// After S3 has failed for awayAfter, writes no longer wait for it. After warnAfter, there is a
	// warning. After abandonAfter, objects stay behind whose contents have returned to the disks.
	awayAfter    = 10 * time.Second
	warnAfter    = time.Minute
	abandonAfter = time.Hour
)

// mover makes the catalog and S3 match the names, while this node leads the keys.
type mover struct {
	*Engine

	hurry   chan struct{}
	doubted chan struct{} // has a token when a read or an eviction has found a bad object
	again   atomic.Bool   // another round has work, even if the names stay the same
	// abandoned is the revision of a catalog whose objects stay behind.
	abandoned atomic.Uint64
	// keepsVersionsIn has the last location where a deletion has only hidden its object.
	keepsVersionsIn atomic.Value

	// Only rounds use these. Entries up to the revision ripe have been unused for long enough, and
	// those up to ripening since ripeningAt.
	ripe, ripening uint64
	ripeningAt     time.Time

	mu      sync.Mutex             // guards the fields below
	status  *pb.BlobContentsStatus // nil before the first count as the leader
	copied  uint64                 // the stamp of the names for which a round had nothing left to copy
	failure error                  // of the last round
	// Since when rounds have failed, since when S3 has taken no object, and when a write last waited.
	failing, refusing, waited time.Time
}

func (m *mover) run(ctx context.Context) {
	var (
		stamp   uint64
		wished  string
		began   time.Time
		backoff = retry.Backoff{First: moverRest, Most: awayAfter}
	)
	for rest := moverRest; m.rest(ctx, rest, m.hurry); {
		rest = moverRest
		wish, known := m.cfg.Wish()
		if c, _ := readCatalog(m.cfg.Keys.Peek); !m.leads() || !known || wish == "" && c.GetState() == stateDisks {
			m.update(func() { m.status, m.failure, m.failing, m.refusing = nil, nil, time.Time{}, time.Time{} })
			m.again.Store(true)
			continue
		}
		if !m.again.Swap(false) && wish == wished && stamp == m.cfg.Keys.BlobStamp() && time.Since(began) < m.scaled(mostRest) {
			continue
		}
		stamp, wished, began = m.cfg.Keys.BlobStamp(), wish, time.Now()
		counting, err := m.attempt(ctx, wish)
		if rest = min(max(rest, 20*counting), time.Minute); err == nil {
			backoff.Reset()
		} else {
			m.again.Store(true)
			m.rest(ctx, backoff.Next(), nil)
		}
	}
}

func (m *mover) update(change func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change()
}

// lasted reports whether a time is set, and long ago.
func (m *mover) lasted(since time.Time, d time.Duration) bool {
	return !since.IsZero() && time.Since(since) > m.scaled(d)
}

// attempt makes a round, and records its outcome. It returns how long the counting took.
func (m *mover) attempt(ctx context.Context, wish string) (time.Duration, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer retry.Watch(func() {
		if now, _ := m.cfg.Wish(); now != wish || !m.leads() {
			cancel()
		}
	})()
	r := &round{mover: m, limited: m.cfg.HistoryLimit() > 0}
	err := m.follow(ctx, wish)
	if err == nil {
		err = r.run(ctx)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if err == nil || ctx.Err() != nil {
		m.failure, m.failing = nil, time.Time{}
	} else if m.failure = err; m.failing.IsZero() {
		m.failing = time.Now()
		m.cfg.Log.WarnContext(ctx, "can't move contents of blobs to or from S3; retrying", "err", err)
	}
	return r.counting, err
}

// founding identifies this cluster's keys. A recovery changes it, and the original may live on.
func (e *Engine) founding() string {
	group := e.cfg.Keys.Wanted()
	return fmt.Sprint(group.GetGeneration(), "-", group.GetFounderId())
}

// follow turns the catalog toward a wish.
func (m *mover) follow(ctx context.Context, wish string) error {
	c, err := readCatalog(m.leading(ctx))
	if err != nil || wish == "" && c.GetState() == stateDisks {
		return err
	}
	before := proto.CloneOf(c.BlobCatalog)
	switch {
	case wish != "" && c.GetState() != stateS3:
		c.State = stateS3
	case wish == "" && c.GetState() == stateS3:
		c.State = stateReturning
	}
	if location := cmp.Or(wish, c.GetLocation()); location != c.GetLocation() || c.GetFounding() != m.founding() {
		if c.GetFolder() != "" {
			c.FormerFolders = append(c.FormerFolders, c.GetFolder()+folderIn+c.GetLocation())
		}
		c.Location, c.Folder, c.Founding = location, nonce(), m.founding()
	}
	if proto.Equal(before, c.BlobCatalog) {
		return nil
	}
	return m.writeCatalog(ctx, c)
}

// nonce returns 80 random bits.
func nonce() string { return strings.ToLower(rand.Text()[:16]) }

// round is the mover's work on one view.
type round struct {
	*mover

	view     *keys.View
	catalog  catalog
	all      census // inS3 stands for an object in the cluster's own folder
	entries  int
	borrows  bool // an entry has an object in a former folder
	pending  bool // a name needs a content that hasn't moved yet
	claimed  bool // an upload that hasn't ended may rely on an object
	limited  bool // the history had a limit when the round began
	counting time.Duration
}

func (r *round) run(ctx context.Context) (err error) {
	stamp := r.cfg.Keys.BlobStamp()
	if r.view, err = r.cfg.Keys.View(ctx); err != nil {
		return err
	}
	defer r.view.Close()
	if err := r.count(ctx); err != nil {
		return err
	}
	switch state := r.catalog.GetState(); {
	case r.catalog.GetFounding() != r.founding():
		return nil
	case state == stateS3:
		return cmp.Or(r.copyAll(ctx, stamp), r.collect(ctx), r.retireFolders(ctx))
	case state == stateReturning:
		if err := r.fetchOnVoters(ctx, &pb.FetchBlobContentsRequest{LeaveS3: true}); err != nil || r.claimed {
			return err
		}
		r.catalog.State = stateEmptying
	case state != stateEmptying:
		return errors.New("the catalog of contents needs a later version of wasmatrix; upgrade all nodes")
	case r.entries > 0:
		return r.collect(ctx)
	default:
		r.catalog.State = stateDisks
	}
	return r.writeCatalog(ctx, r.catalog)
}

// retireFolders marks the former folders once nothing needs them or their credentials.
func (r *round) retireFolders(ctx context.Context) error {
	changed := false
	for n, former := range r.catalog.GetFormerFolders() {
		if !r.borrows && !strings.HasSuffix(former, folderUnused) {
			r.catalog.FormerFolders[n], changed = former+folderUnused, true
		}
	}
	if !changed {
		return nil
	}
	return r.writeCatalog(ctx, r.catalog)
}

// count takes the census, and sets the status.
func (r *round) count(ctx context.Context) (err error) {
	if r.catalog, err = readCatalog(r.view.Find); err != nil {
		return err
	}
	c, began := r.catalog, time.Now()
	s := &pb.BlobContentsStatus{State: c.GetState(), Folder: c.GetFolder()}
	err = cmp.Or(eachEntry(ctx, r.view, func(en entry) error {
		r.borrows = r.borrows || en.GetObject() != "" && !c.owns(en.GetObject())
		if r.entries++; c.readable(en) && c.owns(en.GetObject()) {
			s.S3Contents, s.S3Bytes = s.GetS3Contents()+1, s.GetS3Bytes()+en.GetSizeBytes()
			r.all.add(en.hash, inS3)
		}
		return nil
	}), r.all.addFiles(r.contents))
	if err != nil {
		return err
	}
	var elsewhere census
	err = eachName(ctx, r.view, func(name named) error {
		for _, v := range versions(name.BlobName) {
			if hash := content.Hash(v.GetSha256()); r.all.set(markOf(hash), used) == 0 {
				elsewhere.add(hash, used)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	r.all = append(r.all, elsewhere...)
	r.all.sort()
	if err := eachName(ctx, r.view, func(name named) error { return r.countName(name, s) }); err != nil {
		return err
	}
	r.pending, r.counting = s.GetPendingContents() > 0, time.Since(began)
	r.update(func() { s.Moved, r.status = r.describes(c) && r.status.GetMoved(), s })
	return nil
}

func (r *round) countName(name named, s *pb.BlobContentsStatus) error {
	for _, v := range name.GetClaims() {
		en, err := readEntry(r.view.Find, content.Hash(v.GetSha256()))
		if r.claimed = r.claimed || en.GetObject() != ""; err != nil {
			return err
		}
	}
	if name.GetCurrent() == nil {
		return nil
	}
	has, size := r.all.set(markOf(name.hash()), handled), name.GetCurrent().GetSizeBytes()
	if has.is(handled) {
		return nil
	}
	s.Contents, s.Bytes = s.GetContents()+1, s.GetBytes()+size
	if s.GetState() == stateS3 && !has.is(inS3) || s.GetState() == stateReturning && !has.is(onDisk) {
		s.PendingContents, s.PendingBytes = s.GetPendingContents()+1, s.GetPendingBytes()+size
		en, err := readEntry(r.view.Find, name.hash())
		if en.GetDoubted() {
			s.MissingContents++
		}
		return err
	}
	return nil
}

// describes reports whether the status was counted for a catalog. The caller holds mu.
func (m *mover) describes(c catalog) bool {
	return m.status.GetState() == c.GetState() && m.status.GetFolder() == c.GetFolder()
}

// arrived counts a content of a name that has reached where a state wants it.
func (m *mover) arrived(state pb.BlobContentsState, size int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if s := m.status; s.GetState() == state {
		s.PendingContents, s.PendingBytes = max(0, s.GetPendingContents()-1), max(0, s.GetPendingBytes()-size)
	}
}

// answer carries out an operation on the catalog.
func (m *mover) answer(ctx context.Context, req *request) (*response, error) {
	op := req.GetOperation()
	if op == opDoubt {
		if malformed(req.GetVersion()) {
			return nil, capability.Errorf(capability.InvalidRequest, "the content has no valid hash")
		}
		wake.Up(m.doubted)
		return &response{}, m.doubt(ctx, content.Hash(req.GetVersion().GetSha256()), req.GetKey())
	}
	c, err := readCatalog(m.leading(ctx))
	if err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if op == opHurry {
		m.waited = time.Now()
		wake.Up(m.hurry)
	}
	if op != opStatus {
		return &response{Waiting: c.GetState() == stateS3 && m.copied != m.cfg.Keys.BlobStamp() &&
			!m.lasted(m.refusing, awayAfter) && time.Since(m.waited) < neededStall}, nil
	}
	s := &pb.BlobContentsStatus{State: stateDisks}
	if m.describes(c) {
		s = proto.CloneOf(m.status)
	} else if c.GetState() != stateDisks {
		wake.Up(m.hurry)
		return nil, capability.Errorf(capability.Unavailable, "it is counting the contents")
	}
	s.Location, s.FormerFolders, s.CachedBytes = c.GetLocation(), c.GetFormerFolders(), m.cache.bytes.Load()
	s.Use = &pb.BlobBucketUse{
		Requests: m.requests.Load(), RequestsSince: timestamppb.New(m.keeper.started),
		KeepsVersions: m.keepsVersionsIn.Load() == c.GetLocation(),
	}
	if last := m.keeper.report(); last != nil {
		proto.Merge(s.GetUse(), last.history)
	}
	if m.failure != nil {
		s.Error = strings.ToValidUTF8(m.failure.Error(), "?")
	}
	return &response{Status: s}, nil
}

func (m *mover) warnings() (all []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.lasted(m.failing, warnAfter) || m.lasted(m.refusing, warnAfter) {
		all = append(all, "contents of blobs can't be moved to or from S3: `wasmatrix blob status` says why")
	}
	if m.status.GetMissingContents() > 0 {
		all = append(all, "contents of blobs are missing or damaged in S3: `wasmatrix operator verify` names those that no disk has, "+
			"and `wasmatrix operator repair` fetches them from a backup; check that nothing else deletes or archives objects")
	}
	return all
}
