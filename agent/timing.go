package agent

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
	"github.com/wasmatrix/wasmatrix/logging/logbook"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
)

const (
	// mostSteps limits the different calls that are told apart in one request or run.
	mostSteps = 50
	// longestStep is how much of a statement or a URL is kept, in bytes.
	longestStep = 1000
	// recentSteps is how many of its latest calls a process remembers.
	recentSteps = 256
)

// timing adds up where the time of a request or a run goes. Most never reach the logbook, so texts
// lose their secrets only on the way there.
type timing struct {
	out   *output
	id    string // of the request or the job; may be empty
	began time.Time

	mu    sync.Mutex // guards the fields below
	steps []step
	guest *wasm.Instance // while it works on this
	ran   time.Time      // when it began; zero before that
	cpu   time.Duration  // without what the guest has used so far
}

// step is the sum of equal calls.
type step struct {
	capability.Step
	calls, failed uint32
}

// watch counts the calls of a session.
func (t *timing) watch(s *capability.Session) {
	if t.out.log != nil {
		s.Watch = func(call capability.Step) {
			t.out.recordIfSlow(t.id, call)
			t.add(call)
		}
	}
}

func (t *timing) add(call capability.Step) {
	t.mu.Lock()
	defer t.mu.Unlock()
	call.Text, t.cpu = call.Text[:min(len(call.Text), longestStep)], t.cpu-call.Computed
	same := func(s step) bool { return s.Text == call.Text && s.Operation == call.Operation && s.Type == call.Type }
	n := slices.IndexFunc(t.steps, same)
	if n < 0 && len(t.steps) >= mostSteps {
		call.Text, call.Operation = "", "other calls"
		n = slices.IndexFunc(t.steps, same)
	}
	if n < 0 {
		n = len(t.steps)
		t.steps = append(t.steps, step{
			Step: capability.Step{Type: call.Type, Operation: call.Operation, Text: strings.Clone(call.Text)},
		})
	}
	s := &t.steps[n]
	if s.calls, s.Took = s.calls+1, s.Took+call.Took; call.Failed {
		s.failed++
	}
}

// begin counts the CPU time of a guest from now until end.
func (t *timing) begin(guest *wasm.Instance) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.guest, t.ran, t.cpu = guest, time.Now(), -guest.Usage().CPU
}

func (t *timing) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.guest != nil {
		t.cpu, t.guest = t.cpu+t.guest.Usage().CPU, nil
	}
}

// detail returns the steps so far.
func (t *timing) detail(took time.Duration) *pb.LogDetail {
	t.end()
	t.mu.Lock()
	defer t.mu.Unlock()
	d, least := &pb.LogDetail{}, took/100
	add := func(kind, text string, s step) {
		if took -= s.Took; s.Took > least || s.calls > 0 {
			d.Steps = append(d.Steps, &pb.LogStep{Type: kind, Text: text, Calls: s.calls, Failed: s.failed, Took: durationpb.New(s.Took)})
		}
	}
	lasting := func(d time.Duration) step { return step{Step: capability.Step{Took: max(0, min(d, took))}} }
	add("waiting", "for a guest to start", lasting(cmp.Or(t.ran, time.Now()).Sub(t.began)))
	for _, s := range t.steps {
		add(s.Type, t.out.describe(s.Step), s)
	}
	add("computing", "", lasting(t.cpu))
	add("waiting", "for timers, the client or a turn on the CPU", lasting(took))
	return d
}

// recordRun adds a guest that has ended to the logbook.
func (t *timing) recordRun(what string, e end) {
	entry := logbook.Entry{
		Time: time.Now(), Kind: logbook.Run, Level: logbook.Info, Took: time.Since(t.began), RequestID: t.id,
		Text: []byte(t.out.mask.Load().hide(what)),
	}
	if e.failed() || entry.Took >= logbook.SlowRequest {
		if entry.Detail = (&pb.LogDetail{Error: clip(e.why)}); !t.ran.IsZero() {
			entry.Detail.Steps = t.detail(entry.Took).GetSteps()
		}
	}
	_, stopped := errors.AsType[*stopRequest](e.err)
	if planned := stopped || errors.Is(e.err, errLeaving) || e.why == errHeld.Error(); e.failed() && !planned {
		entry.Level = logbook.Error
	}
	t.out.log.Add(&entry)
}

// recordTiming adds the steps of a request to the logbook, if it was slow or has failed.
func (x *exchange) recordTiming(err error) {
	t, took := &x.timing, time.Since(x.timing.began)
	if took < logbook.SlowRequest && err == nil && x.status.Load() < http.StatusInternalServerError ||
		x.request.Header.Get("Sec-WebSocket-Key") != "" || x.streams.Load() || t.id == "" ||
		err != nil && rpc.CodeOf(err) == rpc.InstanceNotFound {
		return
	}
	if x.among.calls != nil {
		x.among.calls.addTo(t)
	}
	d := t.detail(took)
	d.Shared = x.among.calls != nil
	t.out.log.Add(&logbook.Entry{
		Time: time.Now(), Kind: logbook.Timing, Level: logbook.Warn, Took: took, RequestID: t.id, Detail: d,
	})
}

func (o *output) recordIfSlow(id string, call capability.Step) {
	if call.Type == capability.TypeSQL && call.Took >= logbook.SlowStatement {
		o.log.Add(&logbook.Entry{
			Time: time.Now(), Kind: logbook.Statement, Level: logbook.Warn, Took: call.Took, RequestID: id, Text: []byte(o.describe(call)),
		})
	}
}

// describe returns what viewers may know of a call: no values, secrets, or parts of a query.
func (o *output) describe(call capability.Step) string {
	text := call.Text[:min(len(call.Text), longestStep)]
	switch method, address, _ := strings.Cut(text, " "); {
	case text == "":
		return call.Operation
	case call.Type == capability.TypeSQL:
		text = sqltext.Redact(text)
	case o.mask.Load().hide(address) != address: // the shortened URL would not be recognized
		text = method + " " + masked
	default:
		text = (&capability.HTTPRequest{Method: method, URL: address}).String()
	}
	return strings.ToValidUTF8(o.mask.Load().hide(text), "?")
}

// recentCalls holds the latest calls of a process. The host can't tell for which request they are.
type recentCalls struct {
	mu    sync.Mutex // guards the fields below
	calls [recentSteps]capability.Step
	ends  [recentSteps]time.Time
	next  int
}

func (r *recentCalls) add(call capability.Step, out *output) {
	out.recordIfSlow("", call)
	call.Text = strings.Clone(call.Text[:min(len(call.Text), longestStep)])
	r.mu.Lock()
	defer r.mu.Unlock()
	r.calls[r.next], r.ends[r.next], r.next = call, time.Now(), (r.next+1)%recentSteps
}

// addTo adds the calls that have begun during a request.
func (r *recentCalls) addTo(t *timing) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for n := range recentSteps {
		if n = (r.next + n) % recentSteps; r.ends[n].Sub(t.began) >= r.calls[n].Took {
			t.add(r.calls[n])
		}
	}
}
