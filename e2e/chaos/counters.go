package chaos

import (
	"context"
	crypto "crypto/rand"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// countersName is the name of the instances of testdata/counters.js.
	countersName = "counters"
	// Each node has a client for each of counterObjects, which pauses for up to countPause.
	counterObjects, countPause = 2, 200 * time.Millisecond
)

// Problems of Durable Objects.
const (
	CounterWrong = "the counter of an object is not linearizable"
	AlarmLost    = "an object doesn't answer, or its alarm doesn't run"
)

// Count is a call of a counter.
type Count struct {
	Token           string    // that it adds; empty for a read
	Began, Answered time.Time // Answered is zero without an answer
	// Value is the number of tokens, and Rung the number that the last alarm has seen.
	Value, Rung int
}

// CheckCounter returns an error unless calls are linearizable, in the order of the stored tokens.
func CheckCounter(calls []Count, stored []string) error {
	sent := map[string]time.Time{}
	for _, c := range calls {
		sent[c.Token] = c.Began
	}
	earliest := make([]time.Time, len(stored)+1) // when the counter can have had each value
	for n, token := range stored {
		began, ok := sent[token]
		if delete(sent, token); !ok {
			return fmt.Errorf("token %s is stored twice, or was never sent", token)
		}
		earliest[n+1] = slices.MaxFunc([]time.Time{began, earliest[n]}, time.Time.Compare)
	}
	answered := slices.DeleteFunc(slices.Clone(calls), func(c Count) bool { return c.Answered.IsZero() })
	slices.SortFunc(answered, func(a, b Count) int { return a.Answered.Compare(b.Answered) })
	known := make([]Count, len(answered)+1) // the highest values before each answer
	for n, c := range answered {
		before, _ := slices.BinarySearchFunc(answered[:n], c.Began, func(a Count, at time.Time) int { return a.Answered.Compare(at) })
		switch {
		case c.Value > len(stored) || c.Token != "" && (c.Value == 0 || stored[c.Value-1] != c.Token):
			return fmt.Errorf("%+v was answered, but is not stored", c)
		case c.Answered.Before(earliest[c.Value]):
			return fmt.Errorf("%+v has seen a token that was sent later", c)
		case c.Value < known[before].Value || c.Rung < known[before].Rung:
			return fmt.Errorf("%+v is behind an earlier answer, which had %d and %d", c, known[before].Value, known[before].Rung)
		}
		known[n+1] = Count{Value: max(c.Value, known[n].Value), Rung: max(c.Rung, known[n].Rung)}
	}
	return nil
}

// counters are the clients of the objects. The methods of nil do nothing.
type counters struct {
	*run

	mu    sync.Mutex // guards calls
	calls [counterObjects][]Count
}

// openCounters starts the script, if the storm has one.
func (r *run) openCounters() error {
	if r.Counters == "" {
		return nil
	}
	size := len(r.field.nodes)
	_, err := r.field.nodes[0].TryRun("--name", countersName, "--count", fmt.Sprint(size), "--http", "/"+countersName,
		"--memory", "48MiB", "--env", "VERSION=0", "--timeout", "5m", "--objects", "COUNTERS=Counter", r.Counters)
	r.field.history.Add(Event{What: Grouped, Instance: countersName, Size: size})
	r.counters = &counters{run: r}
	return err
}

// during calls the objects, and deploys them again and again, until ctx ends.
func (all *counters) during(ctx context.Context, round int) {
	if all == nil {
		return
	}
	var clients sync.WaitGroup
	defer clients.Wait()
	clients.Go(func() { all.load.keepUpdating(ctx, round, []string{countersName}) })
	for n := range counterObjects * len(all.field.nodes) {
		clients.Go(func() {
			random := rand.New(rand.NewPCG(all.Seed, uint64(round)<<32|0x0b0000|uint64(n)))
			for waitUntil(ctx, time.Now().Add(time.Duration(random.Int64N(int64(countPause))))) == nil {
				_, _ = all.call(ctx, n/counterObjects, n%counterObjects, random.IntN(2) == 0) // the node may be down
			}
		})
	}
}

func (all *counters) call(ctx context.Context, via, object int, adds bool) (Count, error) {
	c, order := Count{Began: time.Now()}, "get"
	if adds {
		c.Token = crypto.Text()[:12]
		order = "add " + c.Token
	}
	lines, err := all.field.post(ctx, all.field.nodes[via], "/"+countersName, fmt.Sprint(object, " ", order), 1)
	if err == nil {
		_, err = fmt.Sscan(lines[0], &c.Value, &c.Rung)
		c.Answered = time.Now()
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	all.calls[object] = append(all.calls[object], c)
	return c, err
}

// check returns the violations of all rounds so far. The faults must have ended.
func (all *counters) check(ctx context.Context) (found []Violation) {
	for object := 0; all != nil && object < counterObjects; object++ {
		var stored []string
		problem, err := AlarmLost, poll(ctx, all.SettlesWithin, func() (err error) {
			for via := range all.field.nodes {
				if c, err := all.call(ctx, via, object, false); err != nil || c.Rung != c.Value {
					return errors.Join(err, fmt.Errorf("the last answer is %+v", c))
				}
			}
			stored, err = all.field.post(ctx, all.field.nodes[0], "/"+countersName, fmt.Sprint(object, " list"), 1)
			return err
		})
		if err == nil {
			problem, err = CounterWrong, CheckCounter(all.calls[object], strings.Fields(stored[0]))
			all.field.logf("  object %d has %d tokens after %d calls", object, len(strings.Fields(stored[0])), len(all.calls[object]))
		}
		if err != nil {
			found = append(found, Violation{Problem: problem, Instance: fmt.Sprint("object ", object), Details: err.Error()})
		}
	}
	return found
}
