//go:build all

package soak

import (
	"bytes"
	"cmp"
	"context"
	crypto "crypto/rand"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"github.com/coder/websocket"

	"github.com/wasmatrix/wasmatrix/e2e/chaos"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/retry"
)

// app is a deployed project, with its clients.
type app struct {
	project

	name    string
	web     *balancer
	dir     string
	version int
	clerks  []*chaos.Clerk
}

// clients returns functions that use the app until their context ends.
func (a *app) clients() []func(context.Context) {
	all := []func(context.Context){every(150*time.Millisecond, a.visit), every(time.Second, a.stream)}
	for _, clerk := range a.clerks {
		all = append(all, func(ctx context.Context) { clerk.Work(ctx, newRandom()) })
	}
	switch a.name {
	case "objects":
		return append(all, a.count, every(time.Second, a.chat))
	case "worker":
		all = append(all, a.sendJobs)
	}
	return append(all, a.replaceFile)
}

// every repeats a function, with random pauses of this mean length.
func every(pause time.Duration, do func()) func(context.Context) {
	return func(ctx context.Context) {
		for retry.Pause(ctx, rand.N(2*pause)) {
			do()
		}
	}
}

func (a *app) call(via int, method, path string, body io.Reader, read func(io.Reader) error) error {
	began := time.Now()
	err := a.web.call(via, method, "http://"+a.name+".test"+path, body, read)
	if !a.interrupted(err, began) {
		a.web.check(a.name+" "+method+" "+path, err)
	}
	return err
}

// interrupted reports whether a drain has ended a running call of an object, as
// docs/reference/objects.md allows. A call that has waited in vain for its object has the same
// error, but takes 20 seconds.
func (a *app) interrupted(err error, began time.Time) bool {
	return err != nil && a.web.restarting.Load() && strings.Contains(err.Error(), "status 503: retryable") &&
		time.Since(began) < 15*time.Second
}

// ask returns an answer, and reports whether there is one.
func (a *app) ask(via int, method, path, body string) (string, bool) {
	var answer strings.Builder
	err := a.call(via, method, path, strings.NewReader(body), func(r io.Reader) error {
		_, err := io.Copy(&answer, r)
		return err
	})
	return answer.String(), err == nil
}

func (a *app) want(via int, method, path, body, want string) {
	if got, ok := a.ask(via, method, path, body); ok && got != want {
		a.web.check(a.name+" "+path, fmt.Errorf("the answer to %.80q is %.80q (%d bytes), want %.80q", body, got, len(got), want))
	}
}

// visit gets a page that runs a query and logs a line. No two visits have the same URL.
func (a *app) visit() {
	word, began := crypto.Text(), time.Now()
	a.want(anyNode(), http.MethodGet, "/page/"+word, "", strings.ToLower(word))
	a.web.addLatency(a.name, time.Since(began))
}

// stream reads an answer that comes slowly. Every other client hangs up in the middle.
func (a *app) stream() {
	if rand.N(2) == 0 {
		a.want(anyNode(), http.MethodGet, "/stream", "", "0123456789")
		return
	}
	_ = a.call(anyNode(), http.MethodGet, "/stream", nil, func(r io.Reader) error { // call reports the error
		got, err := io.ReadAll(io.LimitReader(r, 3))
		return cmp.Or(err, rig.Want("the start", string(got), "012"))
	})
}

// replaceFile uploads a large file at some time of the day, and downloads it.
func (a *app) replaceFile(ctx context.Context) {
	retry.Pause(ctx, rand.N(dayLasts*3/4))
	content := make([]byte, a.upload)
	_, _ = crypto.Read(content) // never fails
	a.want(anyNode(), http.MethodPut, "/file", string(content), fmt.Sprint(len(content)))
	a.want(anyNode(), http.MethodGet, "/file", "", string(content))
}

// sendJobs sends jobs all day, and then waits until each has run.
func (a *app) sendJobs(ctx context.Context) {
	letters := []chaos.Letter{{ID: "scheduled", Acknowledged: true}} // the app sends this one itself
	every(500*time.Millisecond, func() {
		l := chaos.Letter{ID: crypto.Text()}
		_, l.Acknowledged = a.ask(anyNode(), http.MethodPost, "/jobs", l.ID)
		letters = append(letters, l)
	})(ctx)
	var delivered []string
	a.web.check("jobs", rig.Poll(time.Minute, func() error {
		ids, _ := a.ask(anyNode(), http.MethodDelete, "/jobs", "")
		delivered = append(delivered, strings.Fields(ids)...)
		if found := chaos.CheckLetters(letters, nil, delivered); found != nil {
			return fmt.Errorf("%s: %s", found[0].Problem, found[0].Details)
		}
		return nil
	}))
}

// count adds tokens to a new counter all day. Then it waits for the alarm, and checks the answers.
func (a *app) count(ctx context.Context) {
	var calls []chaos.Count
	name := crypto.Text()
	call := func(verb, token string) chaos.Count {
		c := chaos.Count{Token: token, Began: time.Now()}
		if answer, ok := a.ask(anyNode(), http.MethodPost, "/counter", name+" "+verb+" "+token); ok {
			_, err := fmt.Sscan(answer, &c.Value, &c.Rung)
			a.web.check("the counter's answer "+answer, err)
			c.Answered = time.Now()
		}
		calls = append(calls, c)
		return c
	}
	every(500*time.Millisecond, func() { call("add", crypto.Text()) })(ctx)
	a.web.check(chaos.AlarmLost, rig.Poll(time.Minute, func() error {
		c := call("get", "")
		return rig.Want("the count at the last alarm", c.Rung, c.Value)
	}))
	if stored, ok := a.ask(anyNode(), http.MethodPost, "/counter", name+" list"); ok {
		a.web.check(chaos.CounterWrong, chaos.CheckCounter(calls, strings.Fields(stored)))
	}
}

// chat has an object echo messages over a WebSocket, which a deploy may close. Every other client
// leaves without the closing handshake.
func (a *app) chat() {
	ctx, cancel := context.WithTimeout(a.web.t.Context(), time.Minute)
	defer cancel()
	began := time.Now()
	err := a.web.through(anyNode(), func(client *http.Client) error {
		socket, resp, err := websocket.Dial(ctx, "ws://"+a.name+".test/socket", &websocket.DialOptions{HTTPClient: client})
		if err != nil && resp != nil {
			return refusal(resp)
		}
		if err != nil {
			return err
		}
		defer func() { _ = socket.CloseNow() }()
		for range 10 {
			sent := []byte(strings.Repeat(crypto.Text(), 100))
			failure := socket.Write(ctx, websocket.MessageText, sent)
			_, got, err := socket.Read(ctx)
			if err := cmp.Or(err, failure, rig.Want("an echo", bytes.Equal(got, sent), true)); err != nil {
				return err
			}
		}
		if rand.N(2) == 0 {
			return nil
		}
		return socket.Close(websocket.StatusNormalClosure, "")
	})
	if websocket.CloseStatus(err) != websocket.StatusServiceRestart && !a.interrupted(err, began) {
		a.web.check(a.name+" /socket", err)
	}
}

// shelf takes the orders of a clerk. It ignores the clerk's short time limit, because nodes hold
// requests during a deploy.
type shelf struct {
	app   *app
	store string
}

func (s shelf) Put(_ context.Context, via int, item chaos.Item) error {
	_, err := s.order(via, "put", item)
	return err
}

func (s shelf) Remove(_ context.Context, via int, item chaos.Item) error {
	_, err := s.order(via, "remove", item)
	return err
}

func (s shelf) Read(_ context.Context, via int, items []chaos.Item) (map[string]string, error) {
	return s.order(via, "get", items...)
}

func (s shelf) order(via int, verb string, items ...chaos.Item) (map[string]string, error) {
	var orders bytes.Buffer
	for _, item := range items {
		fmt.Fprintln(&orders, s.store, verb, item.Name, item.Value)
	}
	values := map[string]string{}
	return values, s.app.call(via, http.MethodPost, "/shelf", &orders, func(r io.Reader) error {
		answer, err := io.ReadAll(r)
		lines := strings.Split(string(answer), "\n")
		if err := cmp.Or(err, rig.Want("the number of lines", len(lines)-1, len(items))); err != nil {
			return err
		}
		for n, item := range items {
			if lines[n] != "" {
				values[item.Name] = lines[n]
			}
		}
		return nil
	})
}
