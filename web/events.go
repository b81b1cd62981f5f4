package web

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
	"unicode"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// reconnectAfter tells browsers how long to wait before they reconnect.
	reconnectAfter = time.Second
	// followAgainAfter is the pause between attempts to reach the next leader, whose election takes
	// about a second.
	followAgainAfter = 250 * time.Millisecond
	// overlap is how much is requested again after a reconnect, because clocks differ and reports
	// are delayed.
	overlap = 10 * time.Second
	// writeTimeout applies to each batch. A client that stops reading is disconnected.
	writeTimeout = 10 * time.Second
)

// events streams past and new events as server-sent events. The stream survives a change of leader.
func (s *Server) events(w http.ResponseWriter, r *http.Request) {
	from, err := resume(r.Header.Get("Last-Event-ID"), r.URL.Query())
	if err != nil {
		s.fail(w, r, err)
		return
	}
	// Errors must be sent before the stream starts.
	if _, err := s.askStatus(r.Context(), callTimeout); err != nil {
		s.fail(w, r, err)
		return
	}
	leave, ok := s.beginStream(w, r)
	if !ok {
		return
	}
	defer leave()
	ctx, cancel := context.WithCancel(r.Context())
	defer context.AfterFunc(s.ending, cancel)()
	batches := make(chan []*pb.Event)
	go func() {
		defer close(batches)
		err := s.follow(ctx, from, batches)
		s.cfg.Log.DebugContext(r.Context(), "event stream ended", "err", err)
	}()
	defer func() { // wait for the goroutine
		cancel()
		for range batches { // discard the rest
		}
	}()
	out := eventWriter{w, http.NewResponseController(w)}
	if err := out.begin(); err != nil {
		return
	}
	beat := time.Tick(s.heartbeat)
	for {
		select {
		case events, more := <-batches:
			if !more || out.events(events) != nil {
				return
			}
		case <-beat:
			if out.comment("heartbeat") != nil {
				return
			}
		}
	}
}

// beginStream starts a response of server-sent events, and reports whether to continue. It doesn't
// for HEAD requests and when there are too many streams. The caller calls leave at the end.
func (s *Server) beginStream(w http.ResponseWriter, r *http.Request) (leave func(), goesOn bool) {
	leave, goesOn = s.enterStream(w, r)
	if !goesOn {
		return nil, false
	}
	h := w.Header()
	h.Set("Content-Type", "text/event-stream")
	h.Set("X-Accel-Buffering", "no") // keeps nginx from buffering events
	if r.Method == http.MethodHead {
		leave()
		return nil, false
	}
	return leave, true
}

// follow passes on each event once, until ctx is canceled or an error isn't retryable.
func (s *Server) follow(ctx context.Context, from cursor, batches chan<- []*pb.Event) error {
	for {
		err := s.followLeader(ctx, &from, batches)
		if ctx.Err() != nil || !rpc.Retryable(err) {
			return err
		}
		if !retry.Pause(ctx, followAgainAfter) {
			return ctx.Err()
		}
	}
}

// followLeader passes on the events of one leader and moves the cursor.
func (s *Server) followLeader(ctx context.Context, from *cursor, batches chan<- []*pb.Event) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := s.cfg.ControlPlane.WatchEvents(ctx, from.request())
	if err != nil {
		return err
	}
	// known isn't updated while events arrive: if the clock of a node was set back, its events
	// arrive out of order.
	known := maps.Clone(from.passed)
	for {
		resp, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return rpc.Errorf(rpc.CommunicationFailure, "the node closed the event stream")
		}
		if err != nil {
			return err
		}
		var fresh []*pb.Event
		for _, e := range resp.GetEvents() {
			if from.pass(e, known) {
				fresh = append(fresh, e)
			}
		}
		if len(fresh) == 0 {
			continue
		}
		select {
		case batches <- fresh:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// cursor tracks which events a client has received.
//
// The control plane can only select events by time, and events of different nodes don't arrive in
// order of time. But each source, which is one run of one agent, numbers its events.
type cursor struct {
	since  time.Time         // zero: from the beginning
	passed map[string]uint64 // highest number received, by source
}

// resume returns the position from which a client wants to continue. After a reconnect, browsers
// repeat the original URL, so the Last-Event-ID header takes precedence. An unknown ID isn't an
// error: all events are sent again.
func resume(last string, query url.Values) (cursor, error) {
	c := cursor{passed: map[string]uint64{}}
	if stamp, id, ok := strings.Cut(last, "/"); ok {
		if at, err := time.Parse(time.RFC3339Nano, stamp); err == nil {
			source, count := split(id)
			c.since, c.passed[source] = at.Add(-overlap), count
			return c, nil
		}
	}
	if since := query.Get("since"); since != "" {
		at, err := time.Parse(time.RFC3339Nano, since)
		if err != nil {
			return c, rpc.Errorf(rpc.InvalidRequest, "since=%q is not a valid time; use a format like 2026-01-31T12:00:00Z", since)
		}
		c.since = at
	}
	return c, nil
}

func (c *cursor) request() *pb.WatchEventsRequest {
	req := &pb.WatchEventsRequest{Follow: true}
	if c.since.Unix() > 0 { // times before year 1 are invalid in protobuf, and there are no events before 1970
		req.Since = timestamppb.New(c.since)
	}
	return req
}

// pass reports whether an event is newer than the known ones of its source, and records it as
// received.
func (c *cursor) pass(e *pb.Event, known map[string]uint64) bool {
	source, count := split(e.GetEventId())
	if before, ok := known[source]; ok && count <= before {
		return false
	}
	c.passed[source] = max(c.passed[source], count)
	if at := e.GetTime().AsTime().Add(-overlap); e.GetTime() != nil && at.After(c.since) {
		c.since = at
	}
	return true
}

// split splits an event ID into its source and the number at its end.
func split(id string) (source string, count uint64) {
	source = strings.TrimRight(id, "0123456789")
	count, err := strconv.ParseUint(id[len(source):], 10, 64)
	if err != nil { // without a number, each ID is its own source
		return id, 0
	}
	return source, count
}

// eventWriter writes server-sent events in batches, with a timeout for each.
type eventWriter struct {
	w       io.Writer
	control *http.ResponseController
}

func (o eventWriter) begin() error {
	if err := o.control.SetReadDeadline(time.Time{}); err != nil { // the read timeout would end the stream
		return err
	}
	return o.flush([]byte("retry: " + strconv.FormatInt(reconnectAfter.Milliseconds(), 10) + "\n\n"))
}

func (o eventWriter) comment(words string) error { return o.flush([]byte(": " + words + "\n\n")) }

func (o eventWriter) events(events []*pb.Event) error {
	var batch bytes.Buffer
	for _, e := range events {
		data, err := json.Marshal(api.FromEvent(e))
		if err != nil {
			return err
		}
		batch.WriteString("id: " + e.GetTime().AsTime().Format(time.RFC3339Nano) + "/" + oneLine(e.GetEventId()))
		batch.WriteString("\nevent: " + oneLine(e.GetType()) + "\ndata: ")
		batch.Write(data)
		batch.WriteString("\n\n")
	}
	return o.flush(batch.Bytes())
}

func (o eventWriter) flush(batch []byte) error {
	if err := o.control.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
		return err
	}
	if _, err := o.w.Write(batch); err != nil {
		return err
	}
	return o.control.Flush()
}

// oneLine removes control characters, so that a value can't add fields or events to the stream.
func oneLine(word string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return -1
		}
		return r
	}, word)
}
