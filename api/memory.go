package api

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Memory says what takes the memory of a node.
type Memory struct {
	LimitBytes int64 `json:"limit_bytes"`
	UsedBytes  int64 `json:"used_bytes"`
	// They add up to the used bytes. The largest comes first.
	Parts []Holding `json:"parts"`
	// The ten apps that hold the most, the largest first.
	Apps []Holding `json:"apps"`
}

// Holding is the memory of an app, or for a purpose.
type Holding struct {
	Name  string `json:"name"`
	Bytes int64  `json:"bytes"`
}

// NodeMemory is the memory of a named node.
type NodeMemory struct {
	Node   string `json:"node"`
	Budget Memory `json:"budget"`
}

func fromMemory(b *pb.MemoryBudget) *Memory {
	if b == nil {
		return nil
	}
	m := &Memory{LimitBytes: b.GetLimit(), Parts: holdings(b.GetPurposes()), Apps: holdings(b.GetApps())}
	for _, part := range m.Parts {
		m.UsedBytes += part.Bytes
	}
	return m
}

func holdings(byName map[string]int64) []Holding {
	all := []Holding{}
	for name, bytes := range byName {
		if bytes > 0 {
			all = append(all, Holding{name, bytes})
		}
	}
	slices.SortFunc(all, func(a, b Holding) int { return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Name, b.Name)) })
	return all
}

func (m Memory) free() int64 { return max(m.LimitBytes-m.UsedBytes, 0) }

// fromMemories returns the nodes with the fullest one first.
func fromMemories(byNode map[string]*pb.MemoryBudget) []NodeMemory {
	all := []NodeMemory{}
	for node, b := range byNode {
		all = append(all, NodeMemory{node, *fromMemory(b)})
	}
	slices.SortFunc(all, func(a, b NodeMemory) int {
		return cmp.Or(cmp.Compare(a.Budget.free(), b.Budget.free()), cmp.Compare(a.Node, b.Node))
	})
	return all
}

// MemoryText describes the fullest node for people, or returns "" if none is known.
func (s Status) MemoryText() string {
	if len(s.Memory) == 0 {
		return ""
	}
	m := s.Memory[0].Budget
	text := fmt.Sprintf("%s free on %s; %s", humanize.IBytes(uint64(m.free())), s.Memory[0].Node, largestHoldings(m.Parts))
	if len(m.Apps) > 0 {
		text += "; by app: " + largestHoldings(m.Apps)
	}
	return text
}

func largestHoldings(all []Holding) string {
	var texts []string
	for _, h := range all[:min(3, len(all))] {
		texts = append(texts, humanize.IBytes(uint64(h.Bytes))+" "+h.Name)
	}
	return strings.Join(texts, ", ")
}
