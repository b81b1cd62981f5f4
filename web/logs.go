package web

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/internal/errtext"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// shownLines is how many lines of output a page starts with.
	shownLines = 200
	// gatherLines is how long new lines are collected into a batch, to send browsers a few batches
	// per second instead of thousands of lines.
	gatherLines = 100 * time.Millisecond
	// mostLines limits the lines of a batch. Older ones are dropped.
	mostLines = 400
	// followLogAgain is the pause before a finished or broken stream of output is opened again. The
	// instance may have moved or restarted.
	followLogAgain = 2 * time.Second
)

// logLine is a line of output on the page.
type logLine struct {
	Seq    uint64     `json:"seq"`
	Time   *time.Time `json:"time"`
	Stream string     `json:"stream"`
	Text   string     `json:"text"`
}

func lineOf(e *pb.LogEntry) logLine {
	shape := api.FromLogEntry(e)
	return logLine{shape.Seq, shape.Time, shape.Stream, plain(string(errtext.Uncolored(e.GetLine())))}
}

// logShown is the output in a newly rendered page.
type logShown struct {
	Ref     string // instance
	Lines   []logLine
	Problem string
}

// logNews is an update for an open page: either the start of another output, or lines.
type logNews struct {
	begins *logBegins
	lines  []logLine
}

// logBegins identifies the output that follows. Lines are numbered from 1 for each generation on
// each node. If both are the same as before, the page skips the lines that it already has.
type logBegins struct {
	Node       string `json:"node"`
	Generation uint64 `json:"generation"`
}

// recentLog returns the last lines of an instance's output.
func (s *Server) recentLog(ctx context.Context, ref string) *logShown {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	shown := &logShown{Ref: ref}
	err := s.readLog(ctx, &pb.FollowLogsRequest{Ref: ref, Tail: shownLines}, func(some []*pb.LogEntry) error {
		for _, e := range some {
			shown.Lines = append(shown.Lines, lineOf(e))
		}
		return nil
	})
	if err != nil {
		shown.Problem = api.FromError(s.explain(err)).Message
	}
	return shown
}

// readLog passes on the output of an instance until the stream ends.
func (s *Server) readLog(ctx context.Context, req *pb.FollowLogsRequest, pass func([]*pb.LogEntry) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for some, err := range rpc.Messages(s.cfg.ControlPlane.FollowLogs(ctx, req)) {
		if err != nil {
			return err
		}
		if err := pass(some.GetEntries()); err != nil {
			return err
		}
	}
	return nil
}

// followLog sends the output of an instance to a page until ctx is canceled, even if the instance
// moves.
func (s *Server) followLog(ctx context.Context, ref string, news chan<- logNews) {
	tell := func(n logNews) error {
		select {
		case news <- n:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	var at logBegins
	var known told
	for ctx.Err() == nil {
		resp, err := s.cfg.ControlPlane.QueryInstance(ctx, &pb.QueryInstanceRequest{Ref: ref})
		if err == nil {
			one := resp.GetInstance()
			if now := (logBegins{one.GetNodeName(), one.GetGeneration()}); now != at {
				at, known = now, told{}
				if tell(logNews{begins: &now}) != nil {
					return
				}
			}
			err = s.batchLog(ctx, one.GetInstanceId(), &known, tell)
		}
		if rpc.CodeOf(err) == rpc.InstanceNotFound {
			return // the record piece shows the error
		}
		retry.Pause(ctx, followLogAgain)
	}
}

// told tracks which lines a page has, so that it gets none twice.
type told struct {
	seq    uint64
	remark string // last message of the agent; these have no number
}

func (t *told) fresh(line logLine) bool {
	if line.Seq == 0 {
		again := line.Text == t.remark
		t.remark = line.Text
		return !again
	}
	again := line.Seq <= t.seq
	t.seq = max(t.seq, line.Seq)
	return !again
}

// batchLog sends output in batches until the stream ends.
func (s *Server) batchLog(ctx context.Context, id string, known *told, tell func(logNews) error) error {
	ctx, cancel := context.WithCancel(ctx)
	entries := make(chan []*pb.LogEntry)
	ended := make(chan error, 1)
	go func() {
		ended <- s.readLog(ctx, &pb.FollowLogsRequest{Ref: id, Tail: shownLines, Follow: true}, func(some []*pb.LogEntry) error {
			select {
			case entries <- some:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		})
		close(entries)
	}()
	defer func() { // wait for the goroutine
		cancel()
		for range entries {
		}
	}()
	due := time.NewTimer(gatherLines)
	due.Stop()
	var lines []logLine
	left := 0 // lines dropped from this batch
	for {
		select {
		case some, more := <-entries:
			began := len(lines) == 0
			for _, e := range some {
				if line := lineOf(e); known.fresh(line) {
					lines = append(lines, line)
				}
			}
			if began && len(lines) > 0 {
				due.Reset(gatherLines)
			}
			if extra := len(lines) - mostLines; extra > 0 {
				left += extra
				lines = append(lines[:0:0], lines[extra:]...)
			}
			if more {
				continue
			}
		case <-due.C:
		}
		if left > 0 {
			skipped := logLine{Stream: "wasmatrix", Text: strconv.Itoa(left) + " lines skipped because output is too fast"}
			lines = append([]logLine{skipped}, lines...)
		}
		if len(lines) > 0 && tell(logNews{lines: lines}) != nil {
			return ctx.Err()
		}
		lines, left = nil, 0
		select {
		case err := <-ended:
			return err
		default:
		}
	}
}

// logs serves the output of an instance as text, or with follow as server-sent events.
func (s *Server) logs(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	req := &pb.FollowLogsRequest{Ref: r.PathValue("id")}
	err := text("the reference", req.GetRef())
	if tail := query.Get("tail"); err == nil && tail != "" {
		n, bad := strconv.ParseUint(tail, 10, 32)
		if bad != nil {
			err = rpc.Errorf(rpc.InvalidRequest, "tail=%q is not a number of lines", tail)
		}
		req.Tail = uint32(n)
	}
	if err == nil {
		req.Follow, err = flagOf(query, "follow")
	}
	if err != nil {
		s.fail(w, r, err)
		return
	}
	if req.GetFollow() {
		s.streamLog(w, r, req)
		return
	}
	s.bounded(func(w http.ResponseWriter, r *http.Request) { s.printLog(w, r, req) })(w, r)
}

// printLog writes the lines exactly as the guest wrote them.
func (s *Server) printLog(w http.ResponseWriter, r *http.Request, req *pb.FollowLogsRequest) {
	ctx, cancel := context.WithTimeout(r.Context(), answerTimeout)
	defer cancel()
	out := bufio.NewWriterSize(w, 64<<10)
	begun := false
	begin := func() {
		begun = true
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	}
	err := s.readLog(ctx, req, func(some []*pb.LogEntry) error {
		if !begun {
			begin()
		}
		for _, e := range some {
			_, _ = out.Write(e.GetLine())
			_ = out.WriteByte('\n') // Flush returns the first error
		}
		return nil
	})
	if err != nil && !begun {
		s.fail(w, r, err)
		return
	}
	if !begun {
		begin()
	}
	if err = errors.Join(err, out.Flush()); err != nil {
		s.cfg.Log.DebugContext(ctx, "output ended early", "err", err)
		panic(http.ErrAbortHandler) // abort the response, so that the client notices
	}
}

// streamLog sends each line as an event until the instance has ended.
func (s *Server) streamLog(w http.ResponseWriter, r *http.Request, req *pb.FollowLogsRequest) {
	leave, ok := s.enterStream(w, r)
	if !ok {
		return
	}
	defer leave()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(s.ending, cancel)()
	if _, err := s.cfg.ControlPlane.QueryInstance(ctx, &pb.QueryInstanceRequest{Ref: req.GetRef()}); err != nil {
		s.fail(w, r, err) // errors must be sent before the stream starts
		return
	}
	h := w.Header()
	h.Set("Content-Type", "text/event-stream")
	h.Set("X-Accel-Buffering", "no")
	if r.Method == http.MethodHead {
		return
	}
	entries := make(chan []*pb.LogEntry)
	ended := make(chan error, 1)
	go func() {
		defer close(entries)
		ended <- s.readLog(ctx, req, func(some []*pb.LogEntry) error {
			select {
			case entries <- some:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		})
	}()
	defer func() {
		cancel()
		for range entries {
		}
	}()
	out := eventWriter{w, http.NewResponseController(w)}
	if out.begin() != nil {
		return
	}
	beat := time.Tick(s.heartbeat)
	for {
		select {
		case some, more := <-entries:
			if !more {
				_ = out.end(<-ended) // fails only if the client is gone
				return
			}
			if out.entries(some) != nil {
				return
			}
		case <-beat:
			if out.comment("heartbeat") != nil {
				return
			}
		}
	}
}

// entries sends lines of output.
func (o eventWriter) entries(some []*pb.LogEntry) error {
	var batch []byte
	for _, e := range some {
		data, err := json.Marshal(api.FromLogEntry(e))
		if err != nil {
			return err
		}
		batch = append(batch, "event: line\ndata: "...)
		batch = append(append(batch, data...), "\n\n"...)
	}
	return o.flush(batch)
}

// end sends the last event: "end", or "error" with the reason.
func (o eventWriter) end(err error) error {
	shape := any(struct{}{})
	kind := "end"
	if err != nil {
		kind, shape = "error", api.FromError(err)
	}
	data, err := json.Marshal(shape)
	if err != nil {
		return err
	}
	return o.flush([]byte("event: " + kind + "\ndata: " + string(data) + "\n\n"))
}
