package data

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftgroup"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// patience is how long the cluster may take to recover. It allows for a busy machine.
const patience = time.Minute

// sim is one run of a schedule.
type sim struct {
	log     *slog.Logger
	net     *network
	hosts   []*host
	spare   atomic.Pointer[host] // which has no vote; nil for none
	founder string
	series  []*series
	loans   *loans // nil for none
	began   time.Time
	end     context.CancelCauseFunc

	mu      sync.Mutex // guards history; a leaf
	history []string
}

var errFinished = errors.New("the schedule is finished")

// Run runs a schedule in an empty directory. It returns the first violation, with the
// faults and events that led to it. If a node hangs, Run leaves it behind.
func Run(ctx context.Context, schedule Schedule, dir string, log *slog.Logger) error {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	s := newSim(dir, schedule, log, end)
	ended := make(chan error, 1)
	go pprof.Do(ctx, pprof.Labels("dir", dir), func(ctx context.Context) { ended <- s.run(ctx, schedule.rounds) })
	var err error
	select {
	case err = <-ended:
	case <-time.After(3 * patience):
		err = errors.Join(context.Cause(ctx), fmt.Errorf("the run hangs:\n%s", stacksWith(strconv.Quote(dir))))
	}
	if err == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return fmt.Errorf("%w\n%s", err, strings.Join(s.history, "\n"))
}

func newSim(dir string, schedule Schedule, log *slog.Logger, end context.CancelCauseFunc) *sim {
	s := &sim{log: log, net: newNetwork(schedule.tls), began: time.Now(), end: end}
	for n := range schedule.hosts {
		name := string(rune('a' + n))
		s.hosts = append(s.hosts, &host{sim: s, name: name, dir: filepath.Join(dir, name), struck: map[string]bool{}})
	}
	s.founder = s.hosts[0].nodeID()
	if schedule.hosts == hosts+1 {
		s.spare.Store(s.hosts[hosts])
	}
	if s.net.delay = schedule.delay; schedule.delay > 0 {
		s.loans = newLoans(s)
		return s
	}
	s.series = []*series{
		{sim: s, name: "bucket one", group: raftgroup.Keys, store: &bucket{name: "one"}},
		{sim: s, name: "database one", group: raftgroup.Databases, store: database{"one"}},
		{sim: s, name: "database two", group: raftgroup.Databases, store: database{"two"}},
	}
	return s
}

// run plays the rounds while the clients run, and then stops all hosts.
func (s *sim) run(ctx context.Context, schedule []round) error {
	var clients sync.WaitGroup
	for _, each := range s.series {
		clients.Go(func() { each.keepWriting(ctx) })
		clients.Go(func() { each.keepReading(ctx) })
	}
	if s.loans != nil {
		clients.Go(func() { s.loans.run(ctx) })
	}
	s.end(s.playAll(ctx, schedule))
	clients.Wait()
	err := context.Cause(ctx)
	if errors.Is(err, errFinished) {
		err = nil
	}
	for _, h := range s.hosts {
		err = errors.Join(err, h.halt())
	}
	s.net.pumps.Wait()
	return err
}

// playAll starts the hosts, and plays all rounds. It returns errFinished if nothing went wrong.
func (s *sim) playAll(ctx context.Context, schedule []round) error {
	for _, h := range s.hosts {
		if err := h.start(ctx); err != nil {
			return err
		}
	}
	if err := s.await(ctx, s.ready); err != nil {
		return err
	}
	for _, r := range schedule {
		for _, step := range []func() error{
			func() error { return s.backUp(r) },
			func() error { return s.awaitWrites(ctx) },
			func() error { return s.await(ctx, s.marked) },
			func() error { return s.play(ctx, r) },
			func() error { return s.recover(ctx) },
			func() error { return s.release(ctx, r.move) },
		} {
			if err := step(); err != nil {
				return err
			}
		}
	}
	return errFinished
}

// recover waits until the cluster is whole again, and checks all data.
func (s *sim) recover(ctx context.Context) error {
	if err := s.await(ctx, s.ready, s.verified, s.ready); err != nil {
		return err
	}
	s.note("all copies are good")
	for _, h := range s.hosts {
		for _, group := range groups {
			h.expectDamage(group, false)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, each := range s.series {
		each.checkAll(ctx)
	}
	return s.awaitWrites(ctx)
}

// awaitWrites waits until each series, or the process, has made some more writes.
func (s *sim) awaitWrites(ctx context.Context) error {
	if s.loans != nil {
		return s.loans.audit(ctx)
	}
	var from []int64
	for _, each := range s.series {
		from = append(from, each.done.Load())
	}
	return s.until(ctx, func(context.Context) error {
		for n, each := range s.series {
			if each.done.Load() < from[n]+2 {
				return fmt.Errorf("write %d of %s is not acknowledged", each.done.Load(), each.name)
			}
		}
		return nil
	})
}

// condition returns an error unless it holds for a host's copy of a group.
type condition func(ctx context.Context, h *host, group string, m member) error

// await waits until all copies meet the conditions, one condition after the other.
func (s *sim) await(ctx context.Context, conditions ...condition) error {
	return s.until(ctx, func(ctx context.Context) (err error) {
		for _, holds := range conditions {
			for _, h := range s.voting() {
				for _, group := range groups {
					unmet := h.use(ctx, func(ctx context.Context, n *node) error { return holds(ctx, h, group, n.member(group)) })
					if unmet != nil {
						err = errors.Join(err, fmt.Errorf("the %s on %s: %w", group, h.nodeID(), unmet))
					}
				}
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// until waits until unmet returns nil.
func (s *sim) until(ctx context.Context, unmet func(context.Context) error) error {
	for deadline := time.Now().Add(patience); ; {
		err := unmet(ctx)
		if err != nil && time.Now().After(deadline) {
			return fmt.Errorf("after %s without a fault: %w", patience, err)
		}
		if err == nil || !retry.Pause(ctx, second/2) {
			return context.Cause(ctx)
		}
	}
}

func (s *sim) ready(ctx context.Context, _ *host, _ string, m member) error {
	if err := m.Ready(ctx); err != nil {
		return err
	}
	c := m.Copy()
	if voters := slices.Sorted(slices.Values(c.GetVoterIds())); !slices.Equal(voters, s.voters()) || c.GetAbstains() {
		return fmt.Errorf("its voters are %v (abstains: %t)", voters, c.GetAbstains())
	}
	return nil
}

func (*sim) verified(ctx context.Context, _ *host, _ string, m member) error {
	found, err := m.Verify(ctx, damage.Now)
	if len(found) > 0 {
		return fmt.Errorf("verify finds %v", found)
	}
	return err
}

// marked requires a mark, which a new member writes within a second. Without one, a node can't tell
// that it has lost its directory.
func (*sim) marked(_ context.Context, h *host, group string, _ member) error {
	_, err := os.Stat(filepath.Join(h.dir, group+".mark"))
	return err
}

// announce stands in for the leader of the metadata: it keeps telling a replica who should vote. A
// node that starts hears that only after it has opened its files.
func (s *sim) announce(ctx context.Context, m member) {
	var told []string
	for retry.Pause(ctx, rand.N(2*second)) {
		if voters := s.voters(); !slices.Equal(voters, told) {
			wanted := &pb.ReplicaGroup{Generation: 1, FounderId: s.founder}
			for _, id := range voters {
				wanted.Voters = append(wanted.Voters, &pb.ProviderPlace{NodeId: id, RpcAddr: addrOf(id)})
			}
			m.Follow(wanted)
			told = voters
		}
	}
}

// voters returns the sorted ids of the nodes that should vote.
func (s *sim) voters() (ids []string) {
	for _, h := range s.voting() {
		ids = append(ids, h.nodeID())
	}
	return ids
}

func (s *sim) voting() []*host {
	spare := s.spare.Load()
	return slices.DeleteFunc(slices.Clone(s.hosts), func(h *host) bool { return h == spare })
}

// addrOf stands in for gossip. A former node keeps the address of its host.
func addrOf(nodeID string) string {
	name, _, _ := strings.Cut(nodeID, ".")
	return name
}

// note adds a line to the history.
func (s *sim) note(format string, args ...any) {
	line := fmt.Sprintf(format, args...)
	s.log.Info("simulation", "did", line)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.history = append(s.history, fmt.Sprintf("%7.3f %s", time.Since(s.began).Seconds(), line))
}

// violate ends the run with an error, unless it has ended.
func (s *sim) violate(format string, args ...any) { s.end(fmt.Errorf(format, args...)) }

// stacksWith returns the stacks of the goroutines that have a label. Other runs share the process.
func stacksWith(label string) string {
	var all strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&all, 1) // a builder never fails
	stacks := strings.Split(all.String(), "\n\n")
	return strings.Join(slices.DeleteFunc(stacks, func(stack string) bool { return !strings.Contains(stack, label) }), "\n\n")
}
