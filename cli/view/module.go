package view

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/output"
)

// ModuleTable prints modules, one per row. Ages count up to now.
func ModuleTable(w io.Writer, modules []api.Module, now time.Time) error {
	rows := make([][]string, 0, len(modules))
	hashes := make([]string, 0, len(modules))
	for _, m := range modules {
		hashes = append(hashes, m.ModuleHash)
	}
	hashes = output.ShortIDs(w, hashes, output.ShortestHash)
	for n, m := range modules {
		rows = append(rows, []string{
			hashes[n], m.Kind, output.Size(m.SizeBytes), strings.Join(m.Nodes, ", "), fmt.Sprint(m.LiveInstances),
			output.Age(m.StoredAt, now),
		})
	}
	return output.Table(w, []output.Column{
		{Heading: "MODULE"}, {Heading: "KIND", Spare: 5}, {Heading: "SIZE", Spare: 2}, {Heading: "NODES", Least: 12, Spare: 3},
		{Heading: "INSTANCES", Spare: 1}, {Heading: "AGE", Spare: 4},
	}, rows)
}
