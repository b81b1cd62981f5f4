package view

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/internal/keptfile"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// What ran on a node that is gone is known only to the voters, and all of them may restart. Its
// instances may wait for capacity for days. So each voter also keeps these copies in a file. After
// a restart it continues with them, like a process that was frozen.

const (
	// copiesEvery is how often the file is brought up to date at least. A report stream that ends
	// and a lost node change it at once.
	copiesEvery = time.Second
	// storePatience is how long a voter waits for its file before it confirms a loss. A failing disk
	// must not keep the instances of a lost node from running.
	storePatience = 2 * Burst
)

// copiesFile tells others how far KeepFile is, and lets them wake it up.
type copiesFile struct {
	wanted chan struct{} // has a token when the file should be brought up to date

	mu      sync.Mutex                 // guards the fields below
	has     map[string]ledger.Position // by id of a silent node, what the last write included
	written chan struct{}              // closed and replaced when has is replaced
}

func newCopiesFile() *copiesFile {
	return &copiesFile{wanted: make(chan struct{}, 1), written: make(chan struct{})}
}

func (f *copiesFile) wake() { wake.Up(f.wanted) }

func (f *copiesFile) wrote(has map[string]ledger.Position) {
	f.mu.Lock()
	defer f.mu.Unlock()
	close(f.written)
	f.has, f.written = has, make(chan struct{})
}

func (f *copiesFile) position(nodeID string) (_ ledger.Position, written <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.has[nodeID], f.written
}

// awaitStored waits until the file has this voter's copy of a silent node, or the write has failed
// or taken too long.
func (k *Copies) awaitStored(ctx context.Context, nodeID string) {
	ctx, cancel := context.WithTimeout(ctx, storePatience)
	defer cancel()
	for k.copiesPath != "" {
		stored, written := k.copiesFile.position(nodeID)
		if stored == k.ledger.Position(nodeID) {
			return
		}
		k.copiesFile.wake()
		select {
		case <-written:
		case <-ctx.Done():
			return
		}
	}
}

// KeepFile keeps the file up to date while this node is a voter, and deletes it otherwise.
func (k *Copies) KeepFile(ctx context.Context) {
	if k.copiesPath == "" {
		return
	}
	var (
		written []*pb.ListCopiesResponse
		due     = true // the file may be outdated
		wroteAt time.Time
		warned  bool
	)
	defer k.keepLastCopies(ctx)
	for ctx.Err() == nil {
		began, changed := time.Now(), k.cluster.Changed()
		_, more := k.ledger.Waiting()
		copies, positions := k.silentCopies()
		if due || !slices.EqualFunc(copies, written, equalCopies) || len(copies) > 0 && time.Since(wroteAt) > outdatedAfter/3 {
			err := k.writeCopies(copies)
			if err != nil && !warned {
				k.log.WarnContext(ctx, "can't store which instances of lost nodes wait for another node; "+
					"a restart may forget them; retrying", "path", k.copiesPath, "err", err)
			}
			written, wroteAt, due, warned = copies, began, err != nil, err != nil
		}
		k.copiesFile.wrote(positions)
		select {
		case <-k.copiesFile.wanted:
		case <-changed:
		case <-more:
		case <-time.After(copiesEvery):
		case <-ctx.Done():
			return
		}
		retry.Pause(ctx, Burst-time.Since(began))
	}
}

// keepLastCopies stores the copies of all nodes if this voter's departure ends the quorum. The
// nodes that stop later can't move their instances, and may not be among those that are started
// again.
func (k *Copies) keepLastCopies(ctx context.Context) {
	voters, staying := k.cluster.Voters(), 0
	for _, id := range voters {
		if m, _ := k.nodes.Member(id); id != k.nodes.SelfID && Reachable(m) {
			staying++
		}
	}
	if self, _ := k.nodes.Member(k.nodes.SelfID); self.State != "left" || len(voters) < 3 || staying > len(voters)/2 {
		return
	}
	copies, _ := k.copiesOf(func(string) bool { return true })
	if err := k.writeCopies(copies); err != nil {
		k.log.WarnContext(ctx, "can't store which instances the other nodes run", "path", k.copiesPath, "err", err)
	}
}

// silentCopies returns this voter's copies of the nodes that don't report to it, or are out of
// reach.
func (k *Copies) silentCopies() ([]*pb.ListCopiesResponse, map[string]ledger.Position) {
	return k.copiesOf(func(id string) bool { return !k.nodes.reportsFully(id) })
}

// copiesOf returns this voter's copies of some other nodes, and the instances that no node has. The
// positions include nodes without instances.
func (k *Copies) copiesOf(wanted func(id string) bool) (copies []*pb.ListCopiesResponse,
	positions map[string]ledger.Position) {
	if !slices.Contains(k.cluster.Voters(), k.nodes.SelfID) {
		return nil, nil
	}
	positions = map[string]ledger.Position{}
	keep := func(head *pb.ListCopiesResponse, all []*pb.Instance) {
		if len(all) == 0 {
			return
		}
		head.Instances = slices.SortedFunc(slices.Values(all), func(a, b *pb.Instance) int {
			return cmp.Compare(a.GetInstanceId(), b.GetInstanceId())
		})
		head.Usages, head.SilentFor = k.usages.all(head.GetInstances()), nil // that changes all the time
		copies = append(copies, head)
	}
	for _, n := range k.fsm.Nodes() {
		if id := n.GetNodeId(); id != k.nodes.SelfID && wanted(id) {
			positions[id] = k.ledger.Position(id)
			keep(k.copyOf(id))
		}
	}
	keep(&pb.ListCopiesResponse{}, k.ledger.Orphans())
	return copies, positions
}

func equalCopies(a, b *pb.ListCopiesResponse) bool { return proto.Equal(a, b) }

func (k *Copies) writeCopies(copies []*pb.ListCopiesResponse) error {
	if len(copies) == 0 {
		err := os.Remove(k.copiesPath)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	}
	kept := &pb.KeptCopies{WrittenAt: timestamppb.Now(), Copies: copies, SilentFor: map[string]*durationpb.Duration{}}
	for _, c := range copies {
		if silent, ever := k.reporters.Silence(c.GetNodeId()); ever {
			kept.SilentFor[c.GetNodeId()] = durationpb.New(silent)
		}
	}
	if age := k.orphansAge.get(); age != nil {
		kept.SilentFor[""] = age
	}
	return keptfile.Write(k.copiesPath, kept)
}

// ReadFile continues with the copies in the file. A damaged file is ignored, since the other
// voters may have the same copies.
func (k *Copies) ReadFile() {
	if k.copiesPath == "" {
		return
	}
	kept := &pb.KeptCopies{}
	err := keptfile.Read(k.copiesPath, kept)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	if err != nil {
		k.log.Warn("can't read which instances of lost nodes wait for another node; relying on the other voters",
			"err", err)
		return
	}
	age := max(0, time.Since(kept.GetWrittenAt().AsTime()))
	if compared := kept.GetSilentFor()[""]; compared != nil {
		k.orphansAge.lower(compared.AsDuration() + age)
	}
	for _, c := range kept.GetCopies() {
		k.usages.Hear(c.GetUsages(), time.Now())
		if c.GetNodeId() == "" {
			k.ledger.VoterListed(c.GetInstances())
		} else {
			k.takeCopy(c, kept.GetSilentFor()[c.GetNodeId()].AsDuration()+age, c.GetInstances())
		}
	}
}
