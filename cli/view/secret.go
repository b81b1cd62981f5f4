package view

import (
	"fmt"
	"io"
	"strings"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/output"
)

// SecretTable prints secrets and who uses them.
func SecretTable(w io.Writer, all []api.Secret) error {
	rows := make([][]string, 0, len(all))
	for _, s := range all {
		rows = append(rows, []string{
			s.Name, output.Moment(s.ChangedAt), strings.Join(s.UsedBy, ", "),
			fmt.Sprintf("%d/%d", s.Instances-s.Outdated, s.Instances), s.Error,
		})
	}
	return output.Table(w, []output.Column{
		{Heading: "NAME"}, {Heading: "CHANGED", Spare: 1}, {Heading: "USED BY"}, {Heading: "UP TO DATE"}, {Heading: "ERROR"},
	}, rows)
}
