package api

import (
	"fmt"
	"slices"
	"strings"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// DataCopies lists the nodes that have a good, current copy of the metadata, the keys or the
// databases.
type DataCopies struct {
	Group   string        `json:"group"`
	Good    []string      `json:"good"`
	Lacking []LackingCopy `json:"lacking"`
}

// LackingCopy names a node that should have a copy, and says why it doesn't.
type LackingCopy struct {
	Node   string `json:"node"`
	Reason string `json:"reason"`
}

func fromDataCopies(groups []*pb.DataCopies) []DataCopies {
	all := make([]DataCopies, 0, len(groups))
	for _, g := range groups {
		one := DataCopies{Group: g.GetGroup(), Good: append([]string{}, g.GetGood()...), Lacking: []LackingCopy{}}
		for _, l := range g.GetLacking() {
			one.Lacking = append(one.Lacking, LackingCopy{Node: l.GetNode(), Reason: l.GetReason()})
		}
		all = append(all, one)
	}
	return all
}

// LacksCopies reports whether any node lacks a copy that it should have.
func (s Status) LacksCopies() bool { return len(s.Lacks()) > 0 }

// CopiesText returns how many copies the group with the fewest has, such as "2 of 3", or "" if that
// isn't known.
func (s Status) CopiesText() string {
	if len(s.Copies) == 0 {
		return ""
	}
	fewest := slices.MinFunc(s.Copies, func(a, b DataCopies) int { return len(a.Good) - len(b.Good) })
	return fmt.Sprintf("%d of %d", len(fewest.Good), len(fewest.Good)+len(fewest.Lacking))
}

// Lacks returns a sentence for each node and reason, which begins with the node's name.
func (s Status) Lacks() []string {
	var order []LackingCopy
	groups := map[LackingCopy][]string{}
	for _, c := range s.Copies {
		for _, l := range c.Lacking {
			if groups[l] == nil {
				order = append(order, l)
			}
			groups[l] = append(groups[l], c.Group)
		}
	}
	all := make([]string, len(order))
	for i, l := range order {
		all[i] = fmt.Sprintf("%s has no good, current copy (%s): %s", l.Node, strings.Join(groups[l], ", "), l.Reason)
	}
	return all
}
