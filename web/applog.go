package web

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/wasmatrix/wasmatrix/api"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// mostOutputs limits the instances whose output a page shows together. Each costs a call whenever
	// the page is rendered.
	mostOutputs = 30
	// longestShown is how much of a line the page of an app shows, in bytes.
	longestShown = 2 << 10
)

// appLog is the latest output of an app's instances, ordered by time. Unlike the output of one
// instance, it is a piece: so it is searched like a list, and follows updates and moves.
type appLog struct {
	question

	Lines       []appLine
	Read, Total int    // instances
	Problem     string // why some output is missing
}

// appLine is a line of output with its origin.
type appLine struct {
	logLine

	Component, InstanceID string
}

// Key identifies the line on a page.
func (l appLine) Key() string { return fmt.Sprint(l.InstanceID, "/", l.Seq, "/", l.Time.UnixNano()) }

func loadAppLog(m *moment, q question) (appLog, error) {
	if _, err := m.App(q.ref); err != nil {
		return appLog{}, err
	}
	return m.appLogs.get(q.URL(), func() (appLog, error) {
		found, err := m.writers(q)
		if err != nil {
			return appLog{}, err
		}
		ctx, cancel := context.WithTimeout(m.ctx, probeTimeout)
		defer cancel()
		log := appLog{question: q, Read: len(found.Instances), Total: found.Total}
		outputs, failures := make([][]appLine, log.Read), make([]error, log.Read)
		var reading sync.WaitGroup
		for n, i := range found.Instances {
			reading.Go(func() { outputs[n], failures[n] = m.s.lastLines(ctx, i, q.Value("q")) })
		}
		stored, failed := m.storedLines(q)
		reading.Wait()
		if failed != nil {
			log.Problem = "Earlier output may be missing: " + api.FromError(failed).Message
		}
		seen := map[string]int{}
		lines := slices.DeleteFunc(append(slices.Concat(outputs...), stored...), func(l appLine) bool {
			seen[l.Key()]++
			return seen[l.Key()] > 1
		})
		slices.SortStableFunc(lines, func(a, b appLine) int { return a.Time.Compare(*b.Time) })
		log.Lines = slices.Clone(lines[max(0, len(lines)-shownLines):])
		failures = slices.DeleteFunc(failures, func(err error) bool { return err == nil || rpc.CodeOf(err) == rpc.InstanceNotFound })
		if len(failures) > 0 {
			log.Problem = fmt.Sprintf("The output of %d of %d instances is missing: %s",
				len(failures), log.Read, api.FromError(failures[0]).Message)
		}
		return log, nil
	})
}

// storedLines returns the last lines of an app in the logbooks, which also have those from before a
// restart.
func (m *moment) storedLines(q question) (lines []appLine, _ error) {
	found, err := m.results(q,
		&pb.SearchLogsRequest{Name: q.Value("name"), Text: q.Value("q"), Kinds: shownKinds["output"], Limit: shownLines})
	for _, r := range found.Records {
		line := logLine{r.Seq, r.Time, r.Stream, plain(shortened(r.Text(), longestShown))}
		lines = append(lines, appLine{line, cmp.Or(componentOf(r), "–"), r.InstanceID})
	}
	return lines, err
}

// loadRequestLog returns the lines of an instance for the HTTP request that the page asks about.
func loadRequestLog(m *moment, q question) (log appLog, err error) {
	if log.question = q; q.Value("q") == "" {
		return log, nil
	}
	i, err := m.Instance(q.ref)
	if err != nil {
		return log, err
	}
	ctx, cancel := context.WithTimeout(m.ctx, probeTimeout)
	defer cancel()
	log.Lines, err = m.s.lastLines(ctx, i, q.Value("q"))
	return log, err
}

// writers returns the instances whose output the page of an app shows: the live ones, and then the
// newest others. Those show why a release has failed.
func (m *moment) writers(q question) (all list, err error) {
	ended := []pb.InstanceStatus{pb.InstanceStatus_INSTANCE_STATUS_STOPPED, pb.InstanceStatus_INSTANCE_STATUS_CRASHED}
	for n, statuses := range [][]pb.InstanceStatus{nil, ended} {
		some, err := m.Instances(fmt.Sprint("writers ", n, q.with("q", "")), &pb.ListInstancesRequest{
			App: q.ref, Name: q.Value("name"), Statuses: statuses, Descending: true, Limit: mostOutputs,
		})
		if err != nil {
			return all, err
		}
		all.Instances, all.Total = append(all.Instances, some.Instances...), all.Total+some.Total
	}
	all.Instances = all.Instances[:min(len(all.Instances), mostOutputs)]
	return all, nil
}

// lastLines returns the last lines of an instance that contain a text.
func (s *Server) lastLines(ctx context.Context, i api.Instance, search string) (lines []appLine, err error) {
	_, component, _ := strings.Cut(i.Name, ".")
	part := bytes.ToLower([]byte(search))
	req := &pb.FollowLogsRequest{Ref: i.InstanceID, Tail: shownLines, Search: search}
	err = s.readLog(ctx, req, func(some []*pb.LogEntry) error {
		for _, e := range some {
			// Remarks have the time of the call.
			found := bytes.Contains(bytes.ToLower(e.GetLine()), part) || e.GetRequestId() == search
			if e.GetSeq() == 0 || !e.GetTime().IsValid() || !found {
				continue
			}
			if len(e.GetLine()) > longestShown {
				e.Line = append(e.Line[:longestShown], "…"...)
			}
			lines = append(lines, appLine{lineOf(e), cmp.Or(component, i.Name), i.InstanceID})
		}
		lines = lines[max(0, len(lines)-shownLines):]
		return nil
	})
	return lines, err
}
