package chaos

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// Problems with HTTP requests.
const (
	Repeated = "a request was executed twice"
	Unserved = "a request failed without reason"
	Unseen   = "a request was answered without being executed"
)

const (
	// visitors is the number of clients that send HTTP requests, with this pause between two.
	visitors, visitsEvery = 4, 100 * time.Millisecond
	// trafficName is the name of the instances.
	trafficName = "traffic"
	// longBody is the length of some requests in bytes. Guests start before all of it has arrived.
	longBody = 200_000
	// visitLasts limits how long a request may take. A node notices within this time that another one
	// was cut off.
	visitLasts = time.Minute
	// lossNoticed is how long requests may still be sent to a node that was lost.
	lossNoticed = 10 * time.Second
)

// visit is a finished HTTP request.
type visit struct {
	id, via  string // the id begins with the method
	from, to time.Time
	err      error
}

func (v visit) isPost() bool { return strings.HasPrefix(v.id, http.MethodPost) }

// traffic sends HTTP requests through all nodes during a storm. The guest that serves one first
// reports its id to a recorder on its host, which survives the node.
type traffic struct {
	field    *field
	recorder string // its address
	sheet    timesheet

	mu         sync.Mutex                 // guards the fields below
	executions map[string]map[string]bool // by request id, a nonce for each
	visits     []visit                    // not judged yet
	sent       int
}

// startTraffic starts instances of a module that serves requests, and clients that send them until
// the test ends.
func startTraffic(t rig.T, l *load, module string, servers int) *traffic {
	t.Helper()
	tr := &traffic{field: l.field, executions: map[string]map[string]bool{}}
	tr.sheet.runs = map[string]map[string]ScheduledRun{}
	tr.recorder = tr.record(t)
	phase, err := l.ask(l.field.nodes[0], nil, "run", "--name", trafficName, "--count", fmt.Sprint(servers), "--http", "/traffic",
		"--memory", fmt.Sprintf("%dMiB", guestMemory>>20), "--env", "VERSION=0",
		"--capability", "http=http:request,http:domain:"+tr.recorder, module, "--", tr.recorder)
	if phase != OK {
		t.Fatalf("start the instances for HTTP requests: %v", err)
	}
	l.field.history.Add(Event{What: Grouped, Instance: trafficName, Size: servers})
	ctx, stop := context.WithCancel(context.Background())
	var work sync.WaitGroup
	t.Cleanup(func() {
		stop()
		work.Wait()
	})
	for n := range visitors {
		work.Go(func() {
			for ; waitUntil(ctx, time.Now().Add(visitsEvery)) == nil; n++ {
				nodes := l.field.nodes
				tr.visit(ctx, nodes[n%len(nodes)], []string{http.MethodGet, http.MethodPost}[n/len(nodes)%2])
			}
		})
	}
	return tr
}

// record starts a recorder on each host, and returns its address there.
func (tr *traffic) record(t rig.T) string {
	t.Helper()
	address := "127.0.0.1:0"
	for _, n := range tr.field.nodes {
		if conn, err := n.Dial(context.Background(), address); err == nil { // the nodes share a host
			_ = conn.Close()
			continue
		}
		listener, err := n.Listen(address)
		if err != nil {
			t.Fatalf("start a recorder on the host of %s: %v", n.Name, err)
		}
		address = listener.Addr().String()
		server := &http.Server{Handler: tr, ReadHeaderTimeout: time.Minute}
		var serving sync.WaitGroup
		serving.Go(func() {
			if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
				t.Errorf("the recorder on the host of %s failed: %v", n.Name, err)
			}
		})
		t.Cleanup(func() {
			_ = server.Close()
			serving.Wait()
		})
	}
	return address
}

// ServeHTTP records the execution of a request, whose path is /ID/NONCE, or a scheduled run.
func (tr *traffic) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if report := r.URL.Query(); !report.Has("job") {
		id, nonce, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
		tr.note(id, nonce)
	} else if err := tr.sheet.note(report); err != nil {
		tr.field.t.Errorf("a scheduled guest reports %s: %v", r.URL, err)
	}
	w.WriteHeader(http.StatusNoContent)
}

func (tr *traffic) note(id, nonce string) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	if tr.executions[id] == nil {
		tr.executions[id] = map[string]bool{}
	}
	tr.executions[id][nonce] = true
}

// visit sends a request through a node.
func (tr *traffic) visit(ctx context.Context, via *rig.Node, method string) {
	tr.mu.Lock()
	tr.sent++
	v := visit{id: fmt.Sprintf("%s-%d", method, tr.sent), via: via.Name, from: time.Now()}
	tr.mu.Unlock()
	v.err = tr.send(ctx, via, method, v.id)
	v.to = time.Now()
	if ctx.Err() != nil { // the storm has ended
		return
	}
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.visits = append(tr.visits, v)
}

func (tr *traffic) send(ctx context.Context, via *rig.Node, method, id string) error {
	ctx, cancel := context.WithTimeout(ctx, visitLasts)
	defer cancel()
	var sent []byte
	if method == http.MethodPost && rand.IntN(2) == 0 {
		sent = make([]byte, longBody)
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://"+via.IP+":8080/traffic?"+id, bytes.NewReader(sent))
	if err != nil {
		return err
	}
	resp, err := tr.field.links[via].http.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && (resp.StatusCode != http.StatusOK || string(body) != id) {
		err = fmt.Errorf("status %d: %s", resp.StatusCode, body)
	}
	return err
}

// judge returns the violations by requests that have ended since the last call. The faults of the
// round must have ended.
func (tr *traffic) judge(round int, history []Event) (found []Violation) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	violated := func(problem, format string, args ...any) {
		found = append(found, Violation{Round: round, Problem: problem, Details: fmt.Sprintf(format, args...)})
	}
	faults := troubles(history)
	for _, v := range tr.visits {
		switch {
		case v.err == nil && tr.executions[v.id] == nil:
			violated(Unseen, "%s through %s", v.id, v.via)
		case v.err != nil && !slices.ContainsFunc(faults, v.excusedBy):
			violated(Unserved, "%s through %s from %s to %s: %v", v.id, v.via, v.from.Format("15:04:05.000"),
				v.to.Format("15:04:05.000"), v.err)
		}
	}
	for id, nonces := range tr.executions {
		if len(nonces) > 1 && strings.HasPrefix(id, http.MethodPost) {
			violated(Repeated, "%s was executed %d times", id, len(nonces))
			clear(nonces) // report it once
		}
	}
	tr.visits = nil
	return found
}

// backAgain is how long a service may take to return after the cluster has formed again. If all its
// instances were on one node that was killed, they wait for their backoff.
const backAgain = 3 * time.Second

// trouble is the time from the first fault of a round until the cluster has formed again.
type trouble struct {
	from, to time.Time
	alone    bool     // whether all faults killed or isolated a single node
	nodes    []string // affected
}

// troubles returns the times of trouble in a history.
func troubles(history []Event) (all []trouble) {
	var now *trouble
	for _, e := range history {
		switch {
		case e.What == Struck:
			if now == nil {
				now = &trouble{from: e.Time.Add(-e.Took), alone: true}
			}
			now.nodes = append(now.nodes, e.Nodes...)
			now.alone = now.alone && len(now.nodes) == 1 && slices.Contains([]Kind{Kill, KillInUpdate, CutOne, CutLeader}, e.Fault.Kind)
		case e.What == Formed && now != nil:
			now.to = e.Time
			all, now = append(all, *now), nil
		}
	}
	return all
}

// excusedBy reports whether faults explain why a request failed. If only one node was lost, that is
// so for requests through this node, and for those that it may have been executing.
func (v visit) excusedBy(f trouble) bool {
	switch {
	case v.to.Before(f.from.Add(-time.Second)), v.from.After(f.to.Add(backAgain)): // its answer may still be on the way
		return false
	case !f.alone, slices.Contains(f.nodes, v.via):
		return true
	}
	return v.isPost() && v.from.Before(f.from.Add(lossNoticed))
}
