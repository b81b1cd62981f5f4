package ingress

import (
	"cmp"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/logging/logbook"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Statuses in logs and statistics for clients that did not get a whole response.
const (
	// clientGone means that the client did not wait for its response, as in nginx.
	clientGone = 499
	// incomplete means that the response failed after it had begun. The client got a part of it, or
	// nothing. Cloudflare uses this number for such responses.
	incomplete = 520
)

// finish counts and logs a request when its handler ends. err is why a guest did not answer it. If
// completed is false, the connection is about to be closed.
func (s *Server) finish(to *route, w *response, began time.Time, err error, completed bool, span trace.Span) {
	took, status, why := time.Since(began), w.status, ""
	if w.upgrade.conn != nil {
		why = w.upgrade.whyClosed(err)
	} else if status = w.outcome(completed); status >= http.StatusInternalServerError {
		why = w.reason(status, err)
	}
	endSpan(span, status, why)
	w.settleShown(to)
	if s.access != nil {
		s.access.add(newEntry(w, status, to.text, began, took, why))
	}
	if to == noRoute || w.upgrade.conn != nil { // a WebSocket has counted with its handshake
		return
	}
	if errors.Is(err, errMaintenance) { // the route's traffic would count its status as a failure
		s.counts.Add(to.text, took, false)
		s.metrics.count(to.text, status, took.Seconds())
		w.record(to, status, began, took, "")
		return
	}
	s.count(to, status, took, status == incomplete || why != "" && w.ours)
	if w.record(to, status, began, took, why); why != "" {
		to.traffic.keep(w, status, began, took, why)
	}
}

// record adds a request to the logbook, without its query.
func (w *response) record(to *route, status int, began time.Time, took time.Duration, why string) {
	var room [256]byte
	e := logbook.Entry{
		Time: began.Add(took), Kind: logbook.Request, Level: logbook.Info, Status: status, Took: took, RequestID: w.requestID(),
	}
	e.Text = append(append(append(room[:0], clip(w.request.Method)...), ' '), w.shownPath()...)
	switch {
	case why != "":
		e.Level, e.Detail = logbook.Error, &pb.LogDetail{Error: clip(why)}
	case took >= logbook.SlowRequest && !fact.IsEventStream(w.ResponseWriter.Header()):
		e.Level = logbook.Warn
	}
	cmp.Or(w.log, to.log).Add(&e)
}

func (s *Server) count(to *route, status int, took time.Duration, failed bool) {
	s.counts.Add(to.text, took, failed)
	s.metrics.count(to.text, status, took.Seconds())
	to.traffic.count(status)
}

// endSpan ends the span of a request. As OpenTelemetry defines it, the server has failed if the
// status is 5xx.
func endSpan(span trace.Span, status int, why string) {
	if span.IsRecording() {
		span.SetAttributes(attribute.Int("http.response.status_code", status))
		if status >= http.StatusInternalServerError {
			span.SetStatus(codes.Error, strings.ToValidUTF8(why, "\uFFFD")) // OTLP requires UTF-8
			span.SetAttributes(attribute.String("error.type", strconv.Itoa(status)))
		}
	}
	span.End()
}

// outcome returns the status that the client got, or what happened instead.
func (w *response) outcome(completed bool) int {
	gone := w.request.Context().Err() != nil && !w.interrupted.Load()
	if completed && !gone {
		return w.status
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.arrivedLocked():
		return w.status
	case gone:
		return clientGone
	case w.flushed || w.written > neverBlocks:
		w.flushLocked() // the client has the beginning, so it also gets the rest that there is
	default:
		w.written = 0 // it is still in the server's buffer, which is discarded
	}
	return incomplete
}

// arrivedLocked reports whether the client has the whole response, although the guest has not ended
// in order.
func (w *response) arrivedLocked() bool {
	if !w.flushed || w.sent != w.written {
		return false
	}
	return w.silent || w.request.Method == http.MethodHead ||
		w.ResponseWriter.Header().Get("Content-Length") == strconv.FormatInt(w.written, 10)
}

// reason describes why a request failed, as far as this node knows.
func (w *response) reason(status int, err error) string {
	switch {
	case status != incomplete && err == nil:
		return "the guest's own response"
	case status != incomplete && errors.Is(err, errUnsent):
		return "no instance could be reached: " + strings.TrimPrefix(err.Error(), errUnsent.Error()+": ")
	case status != incomplete:
		return err.Error()
	}
	got := "the client got an incomplete response"
	if !w.flushed {
		got = "the client got no response"
	}
	switch {
	case errors.Is(err, errLost): // the other node only closes the connection
		return got + ": the guest or its node failed"
	case err != nil:
		return got + ": " + err.Error()
	}
	return got
}
