package problem

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/api"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// isDead is in the text about a dead node, before its advice.
	isDead = " is dead: "
	// The trouble of apps counts as the result of a death if it begins in this time around it.
	beforeDeath, afterDeath = 30 * time.Second, 2 * time.Minute
)

// NoteCauses marks the problems that follow from dead nodes, and adds to each of these nodes what
// its death means for the apps. The list must be a result of [List.After]. Without a leader, the
// apps haven't been checked.
func (l List) NoteCauses(members []api.Member, records []*pb.Instance, hasLeader bool, earlier List, now time.Time) {
	for _, p := range l {
		p.Cause = "" // a copy of an earlier problem may have one
	}
	for _, m := range members {
		death := l.find(Node, m.Name)
		if m.State != "dead" || death == nil {
			continue
		}
		hit := namesOn(m, records)
		for _, p := range l {
			if p.GetCause() == "" && follows(p, death, hit) {
				p.Cause = Key(death)
			}
		}
		meaning := "its instances can't move while there is no leader"
		if hasLeader {
			meaning = l.meaningForApps(death, hit)
		}
		death.Text = strings.Replace(death.GetText(), isDead+"start", isDead+meaning+". Start", 1)
	}
	for _, p := range l { // what outlasts its cause may end soon, so it counts as new
		if p.GetCause() == "" && earlier.find(p.GetKind(), p.GetSubject()).GetCause() != "" {
			p.Since = timestamppb.New(now)
		}
	}
}

// namesOn returns the names of the instances that a dead node has or had, and those of their apps.
func namesOn(m api.Member, records []*pb.Instance) map[string]bool {
	names := map[string]bool{}
	for _, i := range records {
		if i.GetNodeName() == m.Name || slices.Contains(i.GetLostNodeIds(), m.NodeID) {
			names[i.GetSpec().GetName()], names[appOf(i.GetSpec().GetName())] = true, true
		}
	}
	return names
}

// follows reports whether the death of a node has caused a problem. hit is from [namesOn].
func follows(p, death *pb.Problem, hit map[string]bool) bool {
	subject, node := p.GetSubject(), death.GetSubject()
	delay := p.GetSince().AsTime().Sub(death.GetSince().AsTime())
	soon := delay > -beforeDeath && delay < afterDeath
	switch p.GetKind() {
	case Copy:
		return subject == node || subject == node+" away"
	case Quorum:
		return subject == "margin"
	case Cluster:
		return soon && (subject == "failover" || p.GetLevel() == Note)
	case Instance:
		state, name, _ := strings.Cut(subject, " ")
		return subject == "unknown" || subject == "stuck" || hit[name] && (state == "lost" || state == "restarting" && soon)
	case App:
		return soon && lacksInstances(p) && hit[subject]
	case Route:
		return soon && hit[p.GetApp()]
	}
	return false
}

func lacksInstances(p *pb.Problem) bool {
	return p.GetKind() == App && (strings.HasPrefix(p.GetText(), noInstances) || strings.Contains(p.GetText(), fewInstances))
}

func (l List) meaningForApps(death *pb.Problem, hit map[string]bool) string {
	var down []string
	incomplete := false
	for _, p := range l {
		if lacksInstances(p) && p.GetLevel() == Critical && hit[p.GetSubject()] {
			down = append(down, p.GetSubject())
		}
		ofApps := p.GetCause() == Key(death) && (p.GetKind() == Instance || p.GetKind() == Route)
		incomplete = incomplete || p.GetLevel() != Note && (ofApps || lacksInstances(p) && hit[p.GetSubject()])
	}
	switch {
	case len(down) > 0:
		return textOf("%.100s can't run", strings.Join(down, ", "))
	case incomplete:
		return "not all of its apps have recovered"
	}
	return "the other nodes have taken over"
}
