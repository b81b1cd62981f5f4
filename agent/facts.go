package agent

import (
	"maps"
	"slices"
	"strconv"
	"sync"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// maxTombstones is the maximum number of removals kept. A reader that is further behind gets a
	// full report.
	maxTombstones = 10_000
	// maxEvents is the maximum number of events kept. The oldest are dropped first.
	maxEvents = 2048
)

// facts holds the agent's instance records, in the order of their last change.
//
// Each change has a sequence number, and a removal leaves a tombstone. So a reader that knows
// everything up to some number only needs the changes after it. Records are immutable.
type facts struct {
	prefix string // prefix of event IDs: node ID and boot ID

	mu          sync.Mutex // guards the fields below; no other lock is taken while it is held
	rows        map[string]*row
	oldest      *row // list of all rows in the order of their last change
	newest      *row
	seq         uint64
	floor       uint64 // readers below this need a full report, because a tombstone was dropped
	tombstones  int    // number of rows without a record
	counts      map[pb.InstanceStatus]int
	live        int             // number of live instances
	memory      fact.MemorySum  // of live instances
	cpu         uint64          // sum of the CPU shares of live instances, in millicores
	eventCount  uint64          // number of events so far
	events      []recordedEvent // a ring once it is full
	oldestEvent int             // index of the oldest event in the ring
	tally       tally
	wake        chan struct{} // closed at the next change; nil if nobody waits
}

// row holds an instance's record, or a tombstone.
type row struct {
	id   string
	rec  *pb.Instance // nil for a tombstone
	seq  uint64
	gone uint64 // generations below this must not start here

	older, newer *row
}

// tally counts events.
type tally struct {
	recorded uint64
	gaps     uint64 // how often a reader missed events
	goneUpTo uint64 // sequence number of the newest dropped event
}

type recordedEvent struct {
	seq   uint64 // of the change that the event is about
	event *pb.Event
}

// load is the sum of what live instances need.
type load struct {
	instances int
	memory    uint64 // reserved
	cpu       uint64 // in millicores
}

func newFacts(prefix string) *facts {
	// Sequence numbers begin at 1, since 0 means that a reader knows nothing.
	return &facts{prefix: prefix, seq: 1, rows: map[string]*row{}, counts: map[pb.InstanceStatus]int{}}
}

// put publishes a record, and optionally an event about the change. It reports false, and changes
// nothing, if a record of a higher generation is known.
func (f *facts) put(rec *pb.Instance, event *pb.Event) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	r := f.rows[rec.GetInstanceId()]
	if r == nil {
		r = &row{id: rec.GetInstanceId()}
		f.rows[r.id] = r
	} else {
		if r.rec.GetGeneration() > rec.GetGeneration() {
			return false
		}
		f.unlinkLocked(r)
	}
	f.setLocked(r, rec)
	f.changedLocked(r, event)
	return true
}

// remove removes the record of an instance if it has this generation. If final is set, that
// generation can't start here again while the tombstone exists.
func (f *facts) remove(id string, generation uint64, final bool, event *pb.Event) {
	f.mu.Lock()
	defer f.mu.Unlock()
	r := f.rows[id]
	if r == nil || r.rec == nil || r.rec.GetGeneration() != generation {
		return
	}
	f.unlinkLocked(r)
	f.setLocked(r, nil)
	if final {
		r.gone = max(r.gone, generation+1)
	}
	f.changedLocked(r, event)
	if f.tombstones > maxTombstones {
		f.dropTombstonesLocked(maxTombstones / 10)
	}
}

// record adds an event that isn't about a change of a record.
func (f *facts) record(event *pb.Event) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.seq++
	f.recordEventLocked(event)
	f.wakeLocked()
}

// get returns the record of an instance, or nil.
func (f *facts) get(id string) *pb.Instance {
	f.mu.Lock()
	defer f.mu.Unlock()
	if r := f.rows[id]; r != nil {
		return r.rec
	}
	return nil
}

// seqOf returns the sequence number of an instance's last change.
func (f *facts) seqOf(id string) uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	if r := f.rows[id]; r != nil {
		return r.seq
	}
	return f.seq
}

// refuse prevents an instance from starting in any generation up to the given one, while its row
// exists.
func (f *facts) refuse(id string, generation uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	r := f.rows[id]
	if r == nil {
		r = &row{id: id}
		f.rows[id] = r
		f.setLocked(r, nil)
		f.changedLocked(r, nil)
	}
	r.gone = max(r.gone, generation+1)
	if f.tombstones > maxTombstones {
		f.dropTombstonesLocked(maxTombstones / 10)
	}
}

// refused reports whether the instance must not start in this generation. upTo is the highest
// generation that must not start.
func (f *facts) refused(id string, generation uint64) (upTo uint64, yes bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	r := f.rows[id]
	if r == nil || r.gone <= generation {
		return 0, false
	}
	return r.gone - 1, true
}

// load returns the sum of what live instances need.
func (f *facts) load() load {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.loadLocked()
}

// countByStatus returns the number of records with each status. Statuses without records are
// omitted.
func (f *facts) countByStatus() map[pb.InstanceStatus]int {
	f.mu.Lock()
	defer f.mu.Unlock()
	counts := maps.Clone(f.counts)
	maps.DeleteFunc(counts, func(_ pb.InstanceStatus, n int) bool { return n == 0 })
	return counts
}

// eventCounts returns the number of events, and how often a reader missed some.
func (f *facts) eventCounts() (recorded, gaps uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.tally.recorded, f.tally.gaps
}

func (l load) message() *pb.NodeLoad {
	return &pb.NodeLoad{Instances: uint32(l.instances), CommittedMemoryBytes: l.memory, CommittedCpuMillicores: uint32(l.cpu)}
}

// position returns the sequence number of the last change.
func (f *facts) position() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.seq
}

// snapshot returns all records and the sequence number of the last change.
func (f *facts) snapshot() (seq uint64, records []*pb.Instance) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.seq, f.recordsLocked()
}

// news is what a reader needs to get from one sequence number to another.
type news struct {
	full    bool // the reader must drop what it has
	after   uint64
	seq     uint64
	changes []change // ordered by seq
	events  []recordedEvent
}

// change is a new record or a removal.
type change struct {
	seq     uint64
	rec     *pb.Instance // nil for a removal
	removed string
}

// since returns the changes after seq, or everything if they are no longer known one by one.
func (f *facts) since(seq uint64) news {
	f.mu.Lock()
	defer f.mu.Unlock()
	if seq > f.seq || seq < f.floor || seq == 0 {
		return f.fullLocked()
	}
	if f.tally.goneUpTo > seq {
		f.tally.gaps++
	}
	first := f.newest
	n := 0
	for ; first != nil && first.seq > seq; first = first.older {
		n++
	}
	changes := make([]change, n)
	for r := f.newest; n > 0; r = r.older {
		n--
		changes[n] = change{seq: r.seq, rec: r.rec}
		if r.rec == nil {
			changes[n].removed = r.id
		}
	}
	return news{after: seq, seq: f.seq, changes: changes, events: f.eventsLocked(seq)}
}

// changed returns a channel that is closed at the next change after seq. It returns nil if there
// has already been one.
func (f *facts) changed(seq uint64) <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.seq > seq {
		return nil
	}
	if f.wake == nil {
		f.wake = make(chan struct{})
	}
	return f.wake
}

func (f *facts) fullLocked() news {
	n := news{full: true, seq: f.seq, events: f.eventsLocked(0)}
	for r := f.oldest; r != nil; r = r.newer {
		if r.rec != nil {
			n.changes = append(n.changes, change{seq: r.seq, rec: r.rec})
		}
	}
	return n
}

func (f *facts) recordsLocked() []*pb.Instance {
	records := make([]*pb.Instance, 0, len(f.rows)-f.tombstones)
	for r := f.oldest; r != nil; r = r.newer {
		if r.rec != nil {
			records = append(records, r.rec)
		}
	}
	return records
}

// heldMemory returns the sum of the memory limits of the instances that hold memory.
func (f *facts) heldMemory() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.memory.Held
}

// memorySum returns a copy of the memory of live instances.
func (f *facts) memorySum() *fact.MemorySum {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.memory.Clone()
}

func (f *facts) loadLocked() load {
	return load{f.live, f.memory.Reserved(), f.cpu}
}

// setLocked changes the record of a row and updates the counts. The row must not be in the list.
func (f *facts) setLocked(r *row, rec *pb.Instance) {
	f.countLocked(r.rec, -1)
	f.countLocked(rec, 1)
	if r.rec == nil && r.seq > 0 {
		f.tombstones--
	}
	if rec == nil {
		f.tombstones++
	}
	r.rec = rec
}

func (f *facts) countLocked(rec *pb.Instance, by int) {
	if rec == nil {
		return
	}
	f.counts[rec.GetStatus()] += by
	if fact.Live(rec.GetStatus()) {
		f.live += by
		f.memory.Add(rec, by)
		f.cpu += uint64(by) * uint64(rec.GetSpec().GetCpuMillicores()) // two's complement subtracts
	}
}

// changedLocked gives the row the next sequence number, appends it to the list and wakes up those
// who wait.
func (f *facts) changedLocked(r *row, event *pb.Event) {
	f.seq++
	r.seq = f.seq
	r.older, r.newer = f.newest, nil
	if f.newest != nil {
		f.newest.newer = r
	} else {
		f.oldest = r
	}
	f.newest = r
	if event != nil {
		f.recordEventLocked(event)
	}
	f.wakeLocked()
}

func (f *facts) wakeLocked() {
	if f.wake != nil {
		close(f.wake)
		f.wake = nil
	}
}

func (f *facts) unlinkLocked(r *row) {
	if r.older != nil {
		r.older.newer = r.newer
	} else {
		f.oldest = r.newer
	}
	if r.newer != nil {
		r.newer.older = r.older
	} else {
		f.newest = r.older
	}
	r.older, r.newer = nil, nil
}

// dropTombstonesLocked removes the n oldest tombstones. Finding them may mean a scan of all
// records, so it pays to remove many at once.
func (f *facts) dropTombstonesLocked(n int) {
	for r := f.oldest; r != nil && n > 0; {
		newer := r.newer
		if r.rec == nil {
			f.unlinkLocked(r)
			delete(f.rows, r.id)
			f.tombstones--
			f.floor = r.seq
			n--
		}
		r = newer
	}
}

// recordEventLocked gives the event an ID and keeps it. IDs of one agent's life end in a growing
// number, and every reader gets events in that order.
func (f *facts) recordEventLocked(event *pb.Event) {
	f.eventCount++
	event.EventId = f.prefix + strconv.FormatUint(f.eventCount, 10)
	e := recordedEvent{f.seq, event}
	f.tally.recorded++
	if len(f.events) < maxEvents {
		f.events = append(f.events, e)
		return
	}
	f.tally.goneUpTo = f.events[f.oldestEvent].seq
	f.events[f.oldestEvent] = e
	f.oldestEvent = (f.oldestEvent + 1) % maxEvents
}

// eventsBetween returns the events after one sequence number and up to another, oldest first.
func (f *facts) eventsBetween(after, upTo uint64) []recordedEvent {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.DeleteFunc(f.eventsLocked(after), func(e recordedEvent) bool { return e.seq > upTo })
}

// eventsLocked returns the events after seq, oldest first.
func (f *facts) eventsLocked(seq uint64) []recordedEvent {
	n := len(f.events)
	from := n
	for from > 0 && f.events[(f.oldestEvent+from-1)%n].seq > seq {
		from--
	}
	events := make([]recordedEvent, 0, n-from)
	for ; from < n; from++ {
		events = append(events, f.events[(f.oldestEvent+from)%n])
	}
	return events
}
