package health

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// Patience is the time after which a probe is late, however slow the other nodes are.
const Patience = time.Second

const (
	// farthest is the longest round trip that distance explains.
	farthest = 300 * time.Millisecond
	// smoothing is the weight of a new probe in an average. So averages cover about four seconds.
	smoothing = 1.0 / 16
	// averagesLast is how long averages outlast their probes. Old ones would excuse the next fault.
	averagesLast = 2 * time.Second
	// peerWeight is how many late probes of a node are excused by a late probe of its best peer.
	peerWeight = 2
	// A node that pauses or restarts is silent, too, and gossip is there to find the dead. So one
	// silence counts for only so many ticks, unless gossip finds the node alive after longSilence.
	silentTicks, longSilence = 8, 8 * time.Second
	// pauseWeight is what a silent tick counts for if the node's host accepts connections. A pause
	// loses no packet, so its harm ends with it.
	pauseWeight = 0.6
	// A voter is a suspect from this level on, if its best peer is late for at most this share.
	suspectFrom, wellUpTo = 0.4, 0.05
)

// Probe holds the durations of one probe, which connects to a node and waits for its answer. A step
// that hasn't ended after [Patience] counts with that time.
type Probe struct{ Connect, Total time.Duration }

// Peer describes another node during one tick.
type Peer struct {
	Voter, Dead bool
	// BusyCPU and BusyNetwork are set if the node's own work may delay its answers.
	BusyCPU, BusyNetwork bool
	// Nearest is the shortest round trip to the node that was ever measured.
	Nearest time.Duration
	// Probes have ended, or used up the patience. A node that is watched gets one in each tick.
	Probes []Probe
	// Answered is set if any probe was answered or has connected late, or the node has returned in
	// gossip.
	Answered bool
	// Suspects is set if the scoring node is this node's [Links.Suspect].
	Suspects bool
}

// Link is a voter's score of another node.
type Link struct {
	Score

	// These are averages of the latest probes: the durations of all and of the late ones, and the
	// shares of those that were late at all and in connecting.
	took, tookLate    time.Duration
	late, lateConnect float64

	unanswered int           // probes since the last answer
	silent     float64       // the bad ticks that they have counted for
	unwatched  time.Duration // since the last probe
	suspect    bool
	finding    Finding
}

// Links holds a voter's scores of other nodes, by node id.
type Links map[string]Link

// After returns the scores one tick later. It drops the nodes that peers lacks.
func (all Links) After(peers map[string]Peer) Links {
	var voters []string
	for id, p := range peers {
		if p.Voter && !p.Dead {
			voters = append(voters, id)
		}
	}
	slices.SortFunc(voters, func(a, b string) int {
		return cmp.Or(cmp.Compare(all[a].late, all[b].late), cmp.Compare(all[a].took, all[b].took), cmp.Compare(a, b))
	})
	next := Links{}
	for id, p := range peers {
		l := all[id]
		if best := slices.IndexFunc(voters, func(other string) bool { return other != id }); best >= 0 {
			l = l.afterProbes(p, all[voters[best]])
		} else { // nothing shows which end of the link is to blame
			l.Score, l.suspect = l.after(0), false
		}
		if l.Score != (Score{}) || l.took > 0 || p.Voter {
			next[id] = l
		}
	}
	return next
}

// afterProbes compares a node with the best of the other voters.
func (l Link) afterProbes(p Peer, best Link) Link {
	if p.Answered {
		l.unanswered, l.silent = 0, 0
	}
	l.unwatched += Tick
	if len(p.Probes) > 0 {
		l.unwatched = 0
	}
	if l.unwatched > averagesLast && !l.Troubled() {
		return Link{Score: l.after(0), unwatched: l.unwatched}
	}
	limit, bad := p.limit(best.took), 0.0
	for _, probe := range p.Probes {
		took := probe.Total
		if p.BusyCPU { // its kernel accepts connections all the same
			took = min(2*probe.Connect, Patience)
		}
		late := oneIf(took >= limit)
		l.took = average(l.took, took, smoothing)
		l.late += smoothing * (late - l.late)
		l.lateConnect += smoothing * (oneIf(2*probe.Connect >= limit) - l.lateConnect)
		if late > 0 {
			l.tookLate = average(l.tookLate, took, 4*smoothing)
		}
		if probe.Total >= Patience && !p.Answered {
			if probe.Connect < Patience {
				late *= pauseWeight
			}
			l.unanswered, l.silent = l.unanswered+1, l.silent+late
		}
		bad += late - peerWeight*best.late
	}
	l.suspect = p.Voter && !p.Dead && l.Level >= suspectFrom && best.late <= wellUpTo
	switch {
	case l.suspect && p.Suspects && !l.sick(): // both ends are well with others, so neither has paused
		bad = 1 / gain
	case l.silent > silentTicks && len(p.Probes) > 0 && (p.Dead || time.Duration(l.unanswered)*Tick < longSilence):
		return l
	}
	if !l.sick() {
		l.finding = Finding{Symptom: SlowAnswers, Took: l.tookLate, Usual: best.took}
		if l.lateConnect > l.late/5 {
			l.finding.Symptom = SlowLink
		}
	}
	l.Score = l.after(bad)
	return l
}

// limit returns the duration from which a probe of the node is late. A probe takes two round trips.
func (p Peer) limit(usual time.Duration) time.Duration {
	if p.BusyNetwork {
		return Patience
	}
	limit := max(Noticeable, timesWorse*usual)
	if p.Nearest <= farthest {
		limit = max(limit, 3*p.Nearest)
	}
	return min(limit, Patience)
}

// average moves an average towards a new value. The first value stands for itself.
func average(before, value time.Duration, weight float64) time.Duration {
	before = cmp.Or(before, value)
	return before + time.Duration(weight*float64(value-before))
}

func oneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}

// Suspect returns the id of a voter that has just been late while another one wasn't, or "". If two
// voters suspect each other, their link is to blame, and their scores are full at once.
func (all Links) Suspect() (nodeID string) {
	for _, id := range slices.Sorted(maps.Keys(all)) {
		if all[id].suspect && all[id].Level > all[nodeID].Level {
			nodeID = id
		}
	}
	return nodeID
}

// Findings returns the findings about other nodes. The acute ones come first.
func (all Links) Findings() (findings []Finding) {
	for _, id := range slices.Sorted(maps.Keys(all)) {
		if f, found := all[id].found(all[id].finding); found {
			f.NodeID = id
			findings = append(findings, f)
		}
	}
	slices.SortStableFunc(findings, acuteFirst)
	return findings
}

func acuteFirst(a, b Finding) int { return cmp.Compare(oneIf(b.Acute), oneIf(a.Acute)) }
