package data

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster/raftgroup"
)

const (
	// speed multiplies Raft's timeouts, and second is what becomes of a second.
	speed  = 0.1
	second = time.Duration(speed * float64(time.Second))

	hosts  = 3
	rounds = 2
)

var groups = []string{raftgroup.Keys, raftgroup.Databases}

// kind is a kind of fault.
type kind string

// Outages leave the files alone.
const (
	kill    kind = "kill"
	stop    kind = "stop in order"
	isolate kind = "cut off"
	cutLink kind = "cut one link"
	// A frozen holder hears nothing about its loan, but its file changes and its guests go on. That is
	// the worst order in which a stopped process can wake up.
	freeze kind = "freeze the lines"
	lag    kind = "hold back all but the lines"
)

// Harms destroy data.
const (
	wipe     kind = "wipe the disk"
	remove   kind = "delete the directory"
	putBack  kind = "put an older directory back"
	flip     kind = "change bytes"
	truncate kind = "cut a file"
)

var (
	outages = []kind{kill, kill, stop, isolate, cutLink}
	// harms lists those that strike one group.
	harms = []kind{remove, putBack, flip, flip, flip, truncate, truncate}
)

// targets has the patterns for the files of each group, in the directory of a host.
var targets = map[string][]string{
	raftgroup.Keys: {
		"keys/group-*/raft.db", "keys/group-*/raft.db", "keys/group-*/snapshots", "keys/working", "keys/group.json", "keys.mark",
	},
	raftgroup.Databases: {
		"databases/group-*/files", "databases/group-*/files", "databases/group-*/log", "databases/group-*/log",
		"databases/group-*/raft.db", "databases/group-*/manifest", "databases/group.json", "databases.mark",
	},
}

// fault describes what happens to one host.
type fault struct {
	kind    kind
	group   string
	leader  bool   // it strikes the leader of the group, if the other fault leaves that free
	holder  bool   // it strikes the host of the process first
	host    int    // which it strikes otherwise
	running bool   // the host keeps running while its files are damaged
	target  string // for flip and truncate
	spot    uint64 // chooses the file and the bytes
}

func (f fault) String() string {
	switch f.kind {
	case flip, truncate:
		return fmt.Sprintf("%s in %s (running: %t)", f.kind, f.target, f.running)
	case remove, putBack:
		return fmt.Sprintf("%s of the %s (running: %t)", f.kind, f.group, f.running)
	default:
		return string(f.kind)
	}
}

// round holds two faults on different hosts. The second one begins while the first one lasts.
type round struct {
	faults    [2]fault
	endsFirst int
	move      *move // nil for none
	// How long the first fault is alone, both last, and the remaining one is alone.
	alone, both, remaining time.Duration
}

// Schedule describes a run.
type Schedule struct {
	hosts  int
	tls    bool
	delay  time.Duration // of each link; 0 for a schedule without loans
	rounds []round
}

// Plan returns the schedule of a seed.
func Plan(seed uint64) Schedule {
	random := rand.New(rand.NewPCG(seed, 0xda7a))
	all := make([]round, rounds)
	for n := range all {
		all[n] = planRound(random)
	}
	return Schedule{hosts: hosts, tls: seed%2 == 0, rounds: all}
}

// PlanLoans returns a schedule in which a process borrows the writer's turn of a database. Every
// third seed has five voters.
func PlanLoans(seed uint64) Schedule {
	s, random := Plan(seed), rand.New(rand.NewPCG(seed, 0x10a2))
	if s.delay = pick(random, []time.Duration{second / 1000, second / 100, second / 30}); seed%3 == 0 {
		s.hosts = 5
	}
	for n := range 2 * rounds {
		f := &s.rounds[n/2].faults[n%2]
		if f.holder, f.host = random.IntN(2) == 0, random.IntN(s.hosts); f.group == raftgroup.Keys {
			f.group, f.kind = raftgroup.Databases, pick(random, []kind{freeze, freeze, lag, isolate})
		}
	}
	return s
}

func planRound(random *rand.Rand) round {
	// Half of the phases end before an election does.
	phase := func() time.Duration {
		return time.Duration(random.Int64N(int64(pick(random, []time.Duration{second, 8 * second}))))
	}
	r := round{endsFirst: random.IntN(2), alone: phase(), both: phase(), remaining: phase()}
	kinds, struck := [2]kind{pick(random, outages), pick(random, outages)}, [2]string{pick(random, groups), pick(random, groups)}
	switch pair, which := random.IntN(10), random.IntN(3)/2; {
	case pair < 2:
		kinds[1-which] = wipe
	case pair < 8:
		kinds[1-which] = pick(random, harms)
	case pair < 9:
		kinds, struck[which], struck[1-which] = [2]kind{pick(random, harms), pick(random, harms)}, groups[0], groups[1]
	}
	for n, k := range kinds {
		r.faults[n] = fault{
			kind: k, group: struck[n], leader: random.IntN(2) == 0, host: random.IntN(hosts),
			running: random.IntN(2) == 0 && k != putBack, target: pick(random, targets[struck[n]]), spot: random.Uint64(),
		}
	}
	return r
}

func pick[T any](random *rand.Rand, from []T) T { return from[random.IntN(len(from))] }
