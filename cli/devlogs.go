package cli

import (
	"context"
	"io"
	"slices"
	"strings"
	"sync"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// showComponents prints the output of all instances until ctx ends. Each line begins with the name
// of its component. names are those that are known in advance.
func (c *client) showComponents(ctx context.Context, names []string) error {
	var outputs sync.WaitGroup
	defer outputs.Wait()
	for followed := map[string]bool{}; ; pause(ctx, devSettle) {
		list, err := c.fetch(ctx, &pb.ListInstancesRequest{All: true})
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			c.note("can't look for new instances: %s", err)
			continue
		}
		for _, i := range list.Instances {
			_, name, ofApp := strings.Cut(i.GetSpec().GetName(), ".")
			if !ofApp || followed[i.GetInstanceId()] || i.GetRevision() == 0 { // without a revision, no node has it yet
				continue
			}
			if followed[i.GetInstanceId()] = true; !slices.Contains(names, name) {
				names = append(names, name)
			}
			printer := c.newLogPrinter()
			printer.stdout, printer.stderr = labeled(printer.stdout, name, names), labeled(printer.stderr, name, names)
			show := func(e *pb.LogEntry) error { return printer.print(logLine{i, e}) }
			outputs.Go(func() {
				f := &follower{client: c, ref: i.GetInstanceId(), show: show, remark: c.note}
				if err := f.run(ctx); err != nil && ctx.Err() == nil {
					c.note("can't follow the output of %s: %s", name, err)
				}
			})
		}
	}
}

// labeled returns a screen that puts one of some names before each write.
func labeled(out screen, name string, names []string) screen {
	longest := slices.MaxFunc(names, func(a, b string) int { return len(a) - len(b) })
	color := prefixColors[slices.Index(names, name)%len(prefixColors)]
	out.Writer = labelWriter{out.Writer, out.paint(color, pad(name, len(longest))+" |") + " "}
	return out
}

type labelWriter struct {
	to    io.Writer
	label string
}

func (w labelWriter) Write(line []byte) (int, error) {
	n, err := w.to.Write(append([]byte(w.label), line...))
	return max(n-len(w.label), 0), err
}
