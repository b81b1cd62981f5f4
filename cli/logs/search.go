package logs

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/moment"
	"github.com/wasmatrix/wasmatrix/logging/logbook"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// searchFlags are those that only the logbooks of the nodes can answer.
var searchFlags = []string{"until", "level", "status", "path", "release", "request", "slow", "errors"}

var outputKinds = []pb.LogKind{logbook.Stdout, logbook.Stderr, logbook.Remark}

func (x excerpt) request() *pb.SearchLogsRequest {
	req := &pb.SearchLogsRequest{App: x.app, Text: strings.ToValidUTF8(x.search, "?"), Limit: x.tail, Kinds: outputKinds}
	if !x.since.IsZero() {
		req.Since = timestamppb.New(x.since)
	}
	return req
}

func requestOf(c *client.Client, want excerpt) (_ *pb.SearchLogsRequest, err error) {
	req := want.request()
	req.Path, req.RequestId = logbook.ParsePath(c.String("path")), strings.TrimSpace(c.String("request"))
	req.Release, req.Slow, req.Groups = uint32(min(c.Uint64("release"), math.MaxUint32)), c.Bool("slow"), c.Bool("errors")
	if req.Level, err = logbook.ParseLevel(c.String("level")); err != nil {
		return nil, usage.Errorf(c.Context, "--level %q: %s", c.String("level"), err)
	}
	if req.Status, err = logbook.ParseStatus(c.String("status")); err != nil {
		return nil, usage.Errorf(c.Context, "--status %q: %s", c.String("status"), err)
	}
	if text := c.String("until"); text != "" {
		until, err := moment.Parse(text, time.Now())
		if err != nil {
			return nil, usage.Errorf(c.Context, "--until %q: %s", text, err)
		}
		req.Until = timestamppb.New(until)
	}
	if req.GetRequestId() != "" {
		req.Kinds = nil
	} else if slices.ContainsFunc([]string{"level", "status", "path", "slow", "errors"}, c.IsSet) {
		req.Kinds = slices.Concat(outputKinds, []pb.LogKind{logbook.Request, logbook.Run, logbook.Statement})
	}
	return req, nil
}

// printSearch prints what the logbooks have for an app, a name or an instance. That may be gone.
func printSearch(ctx context.Context, c *client.Client, ref string, want excerpt) error {
	req, err := requestOf(c, want)
	if err != nil {
		return err
	}
	apps, err := c.FetchApps(ctx, ref)
	if req.App = ref; err == nil && len(apps) == 0 {
		var found []*pb.Instance
		if found, req.Name, err = outputsOf(ctx, c, ref); err == nil {
			narrow(req, found)
		}
	}
	if code := rpc.CodeOf(err); code == rpc.InstanceNotFound || code == rpc.NoLeader {
		return printForgotten(ctx, c, ref, req, err)
	} else if err != nil {
		return err
	}
	found, err := search(ctx, c, req)
	if err != nil {
		return err
	}
	return printFound(c, req, found)
}

// narrow limits a search to some instances, or else to its name.
func narrow(req *pb.SearchLogsRequest, to []*pb.Instance) {
	for _, i := range to {
		if req.App = i.GetSpec().GetApp(); req.GetName() == "" {
			req.InstanceIds = append(req.InstanceIds, i.GetInstanceId())
		}
	}
}

// printForgotten looks for what the cluster has no records of, or can't look up without a leader.
// It returns unknown if the logbooks have nothing either.
func printForgotten(ctx context.Context, c *client.Client, ref string, req *pb.SearchLogsRequest, unknown error) error {
	app, _, _ := strings.Cut(ref, ".")
	for _, in := range []string{app, ""} {
		if req.App, req.Name = in, ref; in == ref {
			req.Name = ""
		} else if fact.ValidID(ref) {
			req.Name, req.InstanceIds = "", []string{ref}
		}
		found, _ := search(ctx, c, req) // unknown says more
		if len(found.GetGroups()) > 0 ||
			slices.ContainsFunc(found.GetRecords(), func(r *pb.LogRecord) bool { return r.GetKind() != logbook.Gap }) {
			return printFound(c, req, found)
		}
	}
	return unknown
}

// search asks all nodes, and says what the answer lacks.
func search(ctx context.Context, c *client.Client, req *pb.SearchLogsRequest) (*pb.SearchLogsResponse, error) {
	found, err := client.Ask(ctx, c, c.Logs.SearchLogs, req)
	if silent := api.SilentNodes(found); silent != "" {
		c.IO.Note("the stored logs of these nodes are missing: %s", silent)
	}
	switch all := found.GetRecords(); {
	case !found.GetMore(), req.GetLimit() > 0 && len(all) == int(req.GetLimit()):
	case len(all) == 0:
		c.IO.Note("only the latest errors are counted; see earlier ones with --until")
	default:
		c.IO.Note("there are earlier results; see them with --until %s", all[0].GetTime().AsTime().Format(time.RFC3339Nano))
	}
	return found, err
}

func printFound(c *client.Client, req *pb.SearchLogsRequest, found *pb.SearchLogsResponse) error {
	if req.GetGroups() {
		return printGroups(c, api.FromErrorGroups(found.GetGroups()))
	}
	app := req.GetApp()
	if req.GetName() != "" || req.GetInstanceIds() != nil {
		app = ""
	}
	return printLines(c, nil, withStored(nil, found), app)
}

// withStored adds records to the lines that the instances have in memory. Nodes that keep no
// logbook have only those.
func withStored(outputs [][]logLine, found *pb.SearchLogsResponse) []logLine {
	type identity struct {
		instance string
		seq      uint64
		at       time.Time
	}
	known, stored := map[identity]bool{}, []logLine{}
	for _, l := range slices.Concat(outputs...) {
		known[identity{l.instance.GetInstanceId(), l.entry.GetSeq(), l.entry.GetTime().AsTime()}] = true
	}
	for _, r := range found.GetRecords() {
		if id := r.GetSource().GetInstanceId(); !known[identity{id, r.GetSeq(), r.GetTime().AsTime()}] {
			stored = append(stored, logLine{
				&pb.Instance{InstanceId: id, Spec: &pb.InstanceSpec{Name: r.GetSource().GetName()}}, api.EntryOf(r), r,
			})
		}
	}
	return byTime(append(outputs, stored))
}

// storedFor returns the output of some instances that the logbooks have. With a time or a text,
// that includes earlier instances of their name.
func storedFor(ctx context.Context, c *client.Client, instances []*pb.Instance, want excerpt) *pb.SearchLogsResponse {
	req := want.request()
	if !want.since.IsZero() || want.search != "" {
		req.Name = want.name
	}
	if want.app == "" {
		narrow(req, instances)
	}
	found, err := search(ctx, c, req)
	if err != nil {
		c.IO.Note("earlier output may be missing: %s", rpc.FromError(err).Message)
	}
	return found
}

// describe returns the text for a record that isn't output.
func describe(r api.LogRecord) []byte {
	text := fmt.Appendf(nil, "%s  %s  %s  %s", r.Stream, output.Seconds(r.DurationSeconds), r.RequestID, output.Clean(r.Text()))
	if r.Shared {
		text = append(text, "(all work of the process in that time)"...)
	}
	for _, s := range r.Steps {
		text = fmt.Appendf(bytes.TrimSpace(text), "\n%12s  %s  %s  %s", output.Seconds(&s.DurationSeconds), s.Type,
			output.Clean(s.Text), s.Count())
	}
	return bytes.TrimSpace(text)
}

func printGroups(c *client.Client, all []api.ErrorGroup) error {
	if c.IO.JSON {
		return output.JSON(c.IO.Out, all)
	}
	var rows [][]string
	for _, g := range all {
		rows = append(rows, []string{
			fmt.Sprint(g.Count), output.Age(g.Latest.Time, time.Now()), output.Age(g.FirstAt, time.Now()),
			strings.TrimPrefix(fmt.Sprint(g.FirstRelease), "0"), g.Latest.RequestID, g.Message,
		})
	}
	return output.Table(c.IO.Out, []output.Column{
		{Heading: "COUNT"}, {Heading: "LAST"}, {Heading: "FIRST"}, {Heading: "RELEASE"}, {Heading: "REQUEST"},
		{Heading: "ERROR", Least: 20},
	}, rows)
}
