package web

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/fact/vitals"
	"github.com/wasmatrix/wasmatrix/logging/logbook"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// searchTimeout is how long a page waits for the logbooks of the nodes.
const searchTimeout = 3500 * time.Millisecond

// timeRanges are the times that charts and searches offer, with the length of a chart's samples.
var timeRanges = []struct {
	name           string
	length, period time.Duration
}{
	{"1h", time.Hour, time.Minute}, {"1d", 24 * time.Hour, 10 * time.Minute}, {"7d", 7 * 24 * time.Hour, time.Hour},
	{"30d", logbook.KeepSamples, 4 * time.Hour},
}

// timeRange returns the range that a page has chosen, or zeros.
func (q question) timeRange() (length, period time.Duration) {
	for _, r := range timeRanges {
		if r.name == q.Value("range") {
			return r.length, r.period
		}
	}
	return 0, 0
}

// shownKinds are what a search lists, by the value of its filter.
var shownKinds = map[string][]pb.LogKind{
	"":         {logbook.Stdout, logbook.Stderr, logbook.Remark, logbook.Request, logbook.Run, logbook.Statement},
	"output":   {logbook.Stdout, logbook.Stderr, logbook.Remark},
	"requests": {logbook.Request}, "runs": {logbook.Run}, "statements": {logbook.Statement},
}

// Search asks the logbooks of all nodes.
func (m *moment) Search(req *pb.SearchLogsRequest) (*pb.SearchLogsResponse, error) {
	return m.searches.get(req.String(), func() (*pb.SearchLogsResponse, error) {
		if _, err := m.Status(); err != nil {
			return &pb.SearchLogsResponse{}, err
		}
		ctx, cancel := context.WithTimeout(m.ctx, searchTimeout)
		defer cancel()
		found, err := m.s.cfg.Logs.SearchLogs(ctx, req)
		return found, m.s.explain(err)
	})
}

// results is what a search of an app has found.
type results struct {
	question
	Records []api.LogRecord // oldest first
	Groups  []api.ErrorGroup
	More    bool
	Silent  string
}

func (m *moment) results(q question, req *pb.SearchLogsRequest) (results, error) {
	if _, err := m.App(q.ref); err != nil && q.view.name == "app" { // the logs of a removed app have their own page
		return results{}, err
	}
	req.App = q.ref
	found, err := m.Search(req)
	all := results{
		question: q, Groups: api.FromErrorGroups(found.GetGroups()), More: found.GetMore(), Silent: api.SilentNodes(found),
	}
	for _, r := range found.GetRecords() {
		all.Records = append(all.Records, api.FromLogRecord(r))
	}
	return all, err
}

func loadErrors(m *moment, q question) (results, error) {
	return m.results(q, &pb.SearchLogsRequest{Groups: true})
}

func loadSlowWork(m *moment, q question) (results, error) {
	return m.results(q, &pb.SearchLogsRequest{Slow: true, Limit: fewRows})
}

func loadSearch(m *moment, q question) (results, error) {
	req := &pb.SearchLogsRequest{
		Name: q.Value("name"), Text: q.Value("q"), Path: logbook.ParsePath(q.Value("path")), GroupId: q.Value("group"),
		Kinds: shownKinds[q.Value("type")], Slow: q.Value("type") == "slow", Groups: q.Value("type") == "errors", Limit: perPage,
	}
	var err error
	if req.Level, err = logbook.ParseLevel(q.Value("level")); err != nil {
		return results{}, rpc.Errorf(rpc.InvalidRequest, "the level %w", err)
	}
	if req.Status, err = logbook.ParseStatus(q.Value("status")); err != nil {
		return results{}, rpc.Errorf(rpc.InvalidRequest, "the status %w", err)
	}
	release, err := strconv.ParseUint("0"+strings.Trim(q.Value("release"), " v#"), 10, 32)
	if req.Release = uint32(release); err != nil {
		return results{}, rpc.Errorf(rpc.InvalidRequest, "the release must be a number")
	}
	until := m.at
	if text := strings.TrimSpace(q.Value("until")); text != "" {
		if until, err = parseTime(text, q.Value("zone"), m.at); err != nil {
			return results{}, err
		}
		req.Until = timestamppb.New(until)
	}
	if length, _ := q.timeRange(); length > 0 {
		req.Since = timestamppb.New(until.Add(-length))
	}
	return m.results(q, req)
}

// loadRequest returns all about one request or job. The lines of a process have no ids, so it adds
// those of that time.
func loadRequest(m *moment, q question) (results, error) {
	if q.Value("request") == "" {
		return results{question: q}, nil
	}
	all, err := m.results(q, &pb.SearchLogsRequest{RequestId: q.Value("request"), Limit: 10 * perPage})
	n := slices.IndexFunc(all.Records, func(r api.LogRecord) bool { return r.Shared })
	if n < 0 {
		return all, err
	}
	r := all.Records[n]
	meanwhile, err := m.results(q, &pb.SearchLogsRequest{
		InstanceIds: []string{r.InstanceID}, Kinds: []pb.LogKind{logbook.Stdout, logbook.Stderr, logbook.Statement}, Limit: perPage,
		Since: timestamppb.New(r.Time.Add(-time.Duration(value(r.DurationSeconds) * float64(time.Second)))),
		Until: timestamppb.New(r.Time.Add(100 * time.Millisecond)), // servers log after their response
	})
	all.Records = append(meanwhile.Records, all.Records...)
	return all, err
}

// storedHistory returns the requests of an app or of all in a time range, and when releases began
// to answer them.
func (m *moment) storedHistory(q question) (past api.History, releases map[uint32]time.Time, silent string, _ error) {
	length, period := q.timeRange()
	from := m.at.Truncate(period).Add(period - length)
	found, err := m.Search(&pb.SearchLogsRequest{App: q.ref, Since: timestamppb.New(from), Period: durationpb.New(period)})
	past, releases = api.History{PeriodSeconds: period.Seconds(), WindowSeconds: length.Seconds()}, map[uint32]time.Time{}
	for at := from; !at.After(m.at); at = at.Add(period) {
		past.Samples = append(past.Samples, api.Sample{Time: new(at)})
	}
	var newest uint32
	for _, s := range found.GetSamples() {
		at := s.GetFrom().AsTime()
		if n := int(at.Sub(from) / period); n >= 0 && n < len(past.Samples) {
			past.Samples[n].Requests = api.FromCallRates(vitals.RatesOf(s, max(vitals.Period, min(period, m.at.Sub(at)))))
		}
		if s.GetRelease() > newest && newest > 0 && q.ref != "" {
			releases[s.GetRelease()] = at
		}
		newest = max(newest, s.GetRelease())
	}
	return past, releases, api.SilentNodes(found), err
}
