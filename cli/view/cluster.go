package view

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/controlplane/problem"
)

// MemberTable prints nodes with their addresses.
func MemberTable(w io.Writer, members []api.Member) error {
	rows := make([][]string, 0, len(members))
	for _, m := range members {
		rows = append(rows, []string{
			m.Name, m.Role, m.State, fmt.Sprint(m.Instances), m.GossipAddr, m.RPCAddr, m.HTTPAddr, output.Pairs(m.Labels), m.Version,
		})
	}
	return output.Table(w, []output.Column{
		{Heading: "NAME"}, {Heading: "ROLE"}, {Heading: "STATE", States: true}, {Heading: "INSTANCES", Spare: 1},
		{Heading: "GOSSIP", Spare: 5}, {Heading: "RPC"}, {Heading: "HTTP", Spare: 3}, {Heading: "LABELS", Least: 12, Spare: 2},
		{Heading: "VERSION", Least: 8, Spare: 4},
	}, rows)
}

// LoadTable prints nodes with the resources that they have and use.
func LoadTable(w io.Writer, members []api.Member) error {
	rows := make([][]string, 0, len(members))
	for _, m := range members {
		row := []string{
			m.Name, m.Role, m.State, fmt.Sprintf("%d/%d", m.Instances, m.MaxInstances),
			output.Size(m.CommittedMemoryBytes) + "/" + output.Size(m.MaxMemoryBytes), promised(m), "", "", "", "", "",
			output.Pairs(m.Labels),
		}
		if v := m.Vitals; v != nil {
			up := time.Duration(v.UpSeconds * float64(time.Second))
			copy(row[6:], []string{
				fmt.Sprintf("%.2f/%d", v.CPUUsedCores, v.CPUCores), output.Size(v.ResidentBytes),
				fmt.Sprint(v.Starts), fmt.Sprint(v.Crashes), output.Lasted(up),
			})
		}
		rows = append(rows, row)
	}
	return output.Table(w, []output.Column{
		{Heading: "NAME"}, {Heading: "ROLE", Spare: 3}, {Heading: "STATE", States: true},
		{Heading: "INSTANCES"}, {Heading: "COMMITTED"}, {Heading: "PROMISED", Spare: 6}, {Heading: "CPU"}, {Heading: "RESIDENT"},
		{Heading: "STARTS", Spare: 4}, {Heading: "CRASHES", Spare: 2}, {Heading: "UP", Spare: 5},
		{Heading: "LABELS", Least: 12, Spare: 1},
	}, rows)
}

// promised returns the reserved and the maximum CPU of a node in cores, or an empty string if its
// version reserves none.
func promised(m api.Member) string {
	if m.MaxCPUMillicores == 0 {
		return ""
	}
	cores := func(millicores uint32) string { return strconv.FormatFloat(float64(millicores)/1000, 'f', -1, 64) }
	return cores(m.CommittedCPUMillicores) + "/" + cores(m.MaxCPUMillicores)
}

// StatusFields prints the overview of a cluster.
func StatusFields(w io.Writer, s api.Status) error {
	var instances []string
	for _, word := range slices.Sorted(maps.Keys(s.Instances)) {
		instances = append(instances, fmt.Sprintf("%d %s", s.Instances[word], word))
	}
	if instances == nil {
		instances = []string{"none"}
	}
	leader := s.Leader.Name
	if s.Copy != nil {
		leader = "none"
	}
	recovering := ""
	if s.Recovering {
		recovering = "the new leader is still collecting the state of the nodes"
	}
	all := []output.Field{
		{Name: "cluster", Value: s.ClusterName},
		{Name: "cluster id", Value: s.ClusterID},
		{Name: "leader", Value: leader},
		{Name: "term", Value: fmt.Sprint(s.Term)},
		{Name: "recovering", Value: recovering},
		{Name: "no answer yet", Value: strings.Join(s.MissingNodes, ", ")},
		{Name: "voters", Value: strings.Join(s.Voters, ", ")},
		{Name: "copies", Value: strings.Join(append([]string{s.CopiesText()}, s.Lacks()...), "; ")},
		{Name: "backup", Value: s.Backup.Text()},
		{Name: "blobs", Value: s.BlobStorage.Text()},
		{Name: "disk", Value: s.DiskText()},
		{Name: "memory", Value: s.MemoryText()},
		{Name: "members", Value: fmt.Sprintf("%d alive, %d dead, %d left", s.Members.Alive, s.Members.Dead, s.Members.Left)},
		{Name: "instances", Value: strings.Join(instances, ", ")},
		{Name: "version", Value: s.Version},
	}
	for _, text := range s.Warnings {
		if !slices.ContainsFunc(s.Problems, func(p api.Problem) bool { return p.Text == text && p.Cause != "" }) {
			all = append(all, output.Field{Name: "warning", Value: text})
		}
	}
	for _, p := range api.ByCause(s.Problems) {
		if p.Level != problem.Note && !slices.Contains(s.Warnings, p.Text) {
			all = append(all, output.Field{Name: "problem", Value: p.Text})
		}
		for _, next := range p.Consequences {
			all = append(all, output.Field{Name: "  result", Value: next.Text})
		}
	}
	return output.Fields(w, all)
}
