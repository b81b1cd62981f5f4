package upload

import (
	"context"
	"fmt"
	"slices"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/runtime/js/quickjs"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

// NoteOlderEngine prints a note if one of the files is a script, and a node would run it in the
// older engine for JavaScript.
func NoteOlderEngine(ctx context.Context, c *client.Client, files []*File) {
	if c.IO.JSON || c.NotedEngine || !slices.ContainsFunc(files, (*File).isScript) {
		return
	}
	resp, err := client.Ask(ctx, c, c.Control.ListMembers, &pb.ListMembersRequest{})
	if err != nil {
		c.IO.Note("can't tell which engine for JavaScript the nodes have: %s", err)
	} else if nodes := withOlderEngine(resp.GetMembers()); nodes != "" {
		c.NotedEngine = true
		c.IO.Note("scripts on %s run in the older engine, QuickJS-NG %s, which is slower and has faults in `for await`; "+
			"install a current package there, or build wasmatrix with `make engine build`", nodes, quickjs.Older.Name)
	}
}

func (f *File) isScript() bool {
	start := make([]byte, 64)
	n, _ := f.ReadAt(start, 0) // a module may be shorter, and the upload reports other errors
	return script.Is(start[:n])
}

// withOlderEngine describes the living nodes that lack the current engine, or returns "".
func withOlderEngine(members []*pb.Member) string {
	var names []string
	for _, m := range members {
		if has := m.GetCapabilities(); m.GetState() == "alive" && len(has) > 0 && !slices.Contains(has, quickjs.Feature) {
			names = append(names, output.Clean(m.GetName()))
		}
	}
	switch len(names) {
	case 0:
		return ""
	case 1:
		return "node " + names[0]
	}
	return fmt.Sprintf("%d nodes, such as %s,", len(names), names[0])
}
