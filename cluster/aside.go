package cluster

import (
	"maps"
	"math"
	"reflect"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/cluster/health"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// mostFindings limits the findings that a node announces.
const mostFindings = 4

func encodeFindings(findings []health.Finding) (all []*pb.HealthFinding) {
	ms := func(d time.Duration) uint32 { return uint32(min(d.Milliseconds(), math.MaxUint32)) }
	for _, f := range findings {
		if id := encodeID(f.NodeID); id != nil && len(all) < mostFindings {
			all = append(all, &pb.HealthFinding{
				NodeId: id, Symptom: f.Symptom, TookMs: ms(f.Took), UsualMs: ms(f.Usual), Acute: f.Acute,
			})
		}
	}
	return all
}

func decodeFindings(told *pb.NodeHealth) (all []health.Finding) {
	for _, f := range told.GetFindings() {
		if id := decodeID(f.GetNodeId()); id != "" {
			all = append(all, health.Finding{
				NodeID: id, Symptom: f.GetSymptom(), Acute: f.GetAcute(),
				Took: time.Duration(f.GetTookMs()) * time.Millisecond, Usual: time.Duration(f.GetUsualMs()) * time.Millisecond,
			})
		}
	}
	return all
}

// encodeID returns the 16 bytes of a node id, or nil if it is no UUID.
func encodeID(nodeID string) []byte {
	id, err := uuid.Parse(nodeID)
	if err != nil {
		return nil
	}
	return id[:]
}

// decodeID returns the node id of 16 bytes, or "" for any other length.
func decodeID(raw []byte) string {
	id, err := uuid.FromBytes(raw)
	if err != nil {
		return ""
	}
	return id.String()
}

// findingsOf returns what a node announces, if it is known and alive.
func findingsOf(m *member) []health.Finding {
	if m == nil || m.State != stateAlive {
		return nil
	}
	return decodeFindings(m.meta.GetHealth())
}

// setAside records the verdicts. It returns the nodes that are newly set aside, or have returned.
func (r *roster) setAside(verdicts map[string]health.Verdict) (news []Member) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, m := range r.members {
		v, aside := verdicts[id]
		if !aside && m.Aside == nil {
			continue
		}
		now := *m
		now.Aside, now.Witnessed = nil, slices.Contains(v.Witnesses, r.cfg.NodeID)
		if aside {
			now.Aside = &v.Finding
		}
		if reflect.DeepEqual(now.Member, m.Member) {
			continue
		}
		r.members[id] = &now
		r.changes.wake()
		if aside != (m.Aside != nil) {
			news = append(news, now.Member)
		}
	}
	return news
}

// IsAside reports whether this node is set aside. It takes no lock.
func (c *Cluster) IsAside() bool { return c.scores.aside.Load() }

// Barred reports whether a node must not lead: it is set aside, and not on the word of gossip
// alone, or its version is too old.
func (c *Cluster) Barred(nodeID string) bool { return c.seats.barred(nodeID) }

// barred implements [Cluster.Barred].
func (k *seatKeeper) barred(nodeID string) bool {
	m := k.roster.get(nodeID)
	if m == nil {
		return false
	}
	if m.Witnessed || m.DataFormat != 0 {
		return m.Witnessed
	}
	// A host that an upgrade has missed may return. Until the metadata has this node's own
	// registration, it may be from a snapshot that is older than the other node's upgrade.
	own, _ := k.fsm.Node(k.cfg.NodeID)
	other, known := k.fsm.Node(nodeID)
	return known && feature.TooOld(other.GetCapabilities()) && feature.Current(own.GetCapabilities())
}

// SlowLinks returns the nodes that each live voter finds slow, by node id. It leaves out the links
// of nodes that are dead or set aside, or that several voters find slow.
func (c *Cluster) SlowLinks() map[string][]string {
	slow, accusers := map[string][]string{}, map[string]int{}
	for _, id := range c.Voters() {
		m := c.roster.get(id)
		for _, f := range findingsOf(m) {
			other := c.roster.get(f.NodeID)
			if other != nil && other.NodeID != id && other.State == stateAlive && other.Aside == nil && m.Aside == nil {
				slow[id] = append(slow[id], f.NodeID)
				accusers[f.NodeID]++
			}
		}
	}
	for id, others := range slow {
		slow[id] = slices.DeleteFunc(others, func(other string) bool { return accusers[other] > 1 })
	}
	maps.DeleteFunc(slow, func(_ string, others []string) bool { return len(others) == 0 })
	return slow
}

// SlowLink reports whether one of two nodes finds the other slow.
func (c *Cluster) SlowLink(a, b string) bool {
	finds := func(id, about string) bool {
		return slices.ContainsFunc(findingsOf(c.roster.get(id)), func(f health.Finding) bool { return f.NodeID == about })
	}
	return a != b && (finds(a, b) || finds(b, a))
}
