//go:build all

package stories

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// pair is a project with e2e/testdata/pair.
type pair struct{ project }

func newPair(t *testing.T, via *rig.Node) pair {
	t.Helper()
	p := pair{project{t, via, t.TempDir()}}
	must(t, os.CopyFS(p.dir, os.DirFS("../testdata/pair")))
	return p
}

// hasCopies waits until exactly these copies answer, each given as its version and its number.
// It returns what tells their runs apart.
func (p pair) hasCopies(want ...string) (runs map[string]string) {
	p.t.Helper()
	rig.Wait(p.t, fmt.Sprint("the copies ", want), patience, func() error {
		answers := make(chan string)
		for range 2 * len(want) {
			go func() { answers <- answer(http.Get(ingress(p.node) + "/slow")) }()
		}
		runs = map[string]string{}
		for range 2 * len(want) {
			got := strings.TrimPrefix(<-answers, "200 ")
			at := max(strings.LastIndex(got, " "), 0)
			runs[got[:at]] = got[at:]
		}
		return rig.Want("the copies", fmt.Sprint(slices.Sorted(maps.Keys(runs))), fmt.Sprint(want))
	})
	return runs
}

// shoppers store items through some nodes, and know each one that was answered.
type shoppers struct {
	stop func()

	mu       sync.Mutex // guards the fields below
	answered []string
	failures []string
}

var lastItem atomic.Int64

func (p pair) shop(nodes ...*rig.Node) *shoppers {
	ctx, cancel := context.WithCancel(p.t.Context())
	var work sync.WaitGroup
	s := &shoppers{stop: func() { cancel(); work.Wait() }}
	p.t.Cleanup(s.stop)
	for _, n := range slices.Concat(nodes, nodes) {
		work.Go(func() {
			for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
				id := fmt.Sprint("i", lastItem.Add(1))
				got := answer(http.Post(ingress(n)+"/store/"+id, "", strings.NewReader("a body")))
				s.mu.Lock()
				if strings.HasPrefix(got, "200 ") {
					s.answered = append(s.answered, id)
				} else {
					s.failures = append(s.failures, got)
				}
				s.mu.Unlock()
			}
		})
	}
	return s
}

func (s *shoppers) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.answered)
}

// keeps stops the shoppers after some further items, and checks that the app has all answered ones.
func (p pair) keeps(s *shoppers) {
	p.t.Helper()
	before := s.count()
	rig.Wait(p.t, "further items", patience, func() error { return rig.Want("ten more", s.count() >= before+10, true) })
	s.stop()
	serves(p.t, p.node, "/all", "200 ")
	stored := strings.Fields(answer(http.Get(ingress(p.node) + "/all")))
	if lost := slices.DeleteFunc(s.answered, func(id string) bool { return slices.Contains(stored, id) }); len(lost) > 0 {
		p.t.Fatalf("the answered items %v are lost, among %d stored ones", lost, len(stored))
	}
}

// servesAll is like keeps, and no request may have failed.
func (p pair) servesAll(s *shoppers) {
	p.t.Helper()
	p.keeps(s)
	if len(s.failures) > 0 {
		p.t.Fatalf("%d requests have failed, first with %s", len(s.failures), s.failures[0])
	}
}

func TestCopiesShareTheirDataAndFailAlone(t *testing.T) {
	t.Parallel()
	p := newPair(t, product.Form(t, 1).Any())
	p.types("wasmatrix deploy", 0, "Release 1")
	before := p.hasCopies("v1 c0", "v1 c1")

	spinning := make(chan string)
	go func() { spinning <- answer(http.Get(ingress(p.node) + "/spin/released")) }()
	prints(t, p.node, "spins for released", "logs", "pair")
	for range 10 {
		answers(t, p.node, "/motto/changed", "200 ")
	}
	answers(t, p.node, "/claim/released", "200 ")
	must(t, contains(<-spinning, "200 "))
	answers(t, p.node, "/claim/released", "EEXIST")

	must(t, contains(answer(http.Post(ingress(p.node)+"/exit", "", http.NoBody)), "502"))
	after := p.hasCopies("v1 c0", "v1 c1")
	if maps.Equal(before, after) || before["v1 c0"] != after["v1 c0"] && before["v1 c1"] != after["v1 c1"] {
		t.Errorf("one copy has crashed, and the runs %v became %v", before, after)
	}

	s := p.shop(p.node)
	slow := p.command("V=slow wasmatrix deploy --no-trial")
	must(t, slow.Start())
	prints(t, p.node, "migrates to slow", "logs", "pair")
	answers(t, p.node, "/", "200 v1 ")
	must(t, slow.Wait())
	p.hasCopies("vslow c0", "vslow c1")
	p.types("V=broken "+deployUntried, 1, "release 3 of pair failed")
	p.types("wasmatrix app scale pair.web 3", 0, "")
	p.hasCopies("vslow c0", "vslow c1", "vslow c2")
	p.types("wasmatrix app scale pair.web 1", 0, "")
	p.hasCopies("vslow c0")
	p.types("V=2 wasmatrix deploy && V=3 N=1 wasmatrix deploy && V=4 wasmatrix deploy", 0, "")
	p.hasCopies("v4 c0", "v4 c1")
	p.servesAll(s)
	answers(t, p.node, "/read/migrations", " 1;slow;2;3;4;")
	answers(t, p.node, "/read/motto.txt", " changed")
	p.types("wasmatrix update --env A=1 pair.web", 1, "only a release replaces them")
}

func TestScriptsRunBesideTheCopiesAndOtherWritersStopThem(t *testing.T) {
	t.Parallel()
	p := newPair(t, product.Form(t, 1).Any())
	p.types("wasmatrix deploy", 0, "Release 1")
	before := p.hasCopies("v1 c0", "v1 c1")
	answers(t, p.node, "/store/first", "200 ")
	p.types("wasmatrix trigger pair.nightly", 0, "")
	prints(t, p.node, "the report has first nightly", "logs", "pair.nightly")
	moment := time.Now().UTC().Format(time.RFC3339Nano)

	waiting := p.command("exec wasmatrix exec --no-pause pair.web -- node scripts/report.js wait")
	out, err := waiting.StdoutPipe()
	must(t, err)
	must(t, waiting.Start())
	line, err := bufio.NewReader(out).ReadString('\n')
	must(t, errors.Join(err, contains(line, "first nightly wait")))
	answers(t, p.node, "/all", " first nightly wait")
	answers(t, p.node, "/claim/go", "200 ")
	must(t, waiting.Wait())
	if after := p.hasCopies("v1 c0", "v1 c1"); !maps.Equal(before, after) {
		t.Errorf("the scripts have replaced the runs %v with %v", before, after)
	}
	p.types("wasmatrix exec --no-pause pair.web -- node scripts/missing.js", 1, "Cannot find module '/app/scripts/missing.js'")
	p.types("wasmatrix exec --no-pause pair.web -- npm run report", 127, "can't start npm")

	s := p.shop(p.node)
	p.types("wasmatrix exec pair.web -- node scripts/report.js paused", 0, "the report has .*paused")
	p.types("echo put >put && wasmatrix volume put pair.web put /app/put", 0, "")
	p.keeps(s)
	for name, run := range p.hasCopies("v1 c0", "v1 c1") {
		if run == before[name] {
			t.Errorf("%s has gone on beside another writer", name)
		}
	}
	answers(t, p.node, "/read/put", " put")
	p.types("wasmatrix app restore pair --yes --to "+moment, 0, "")
	p.hasCopies("v1 c0", "v1 c1")
	if got := answer(http.Get(ingress(p.node) + "/all")); !strings.HasSuffix(got, " first nightly") {
		t.Errorf("after the restore, the items are %s", got)
	}
}

// host waits until the copies and the cron job run on one node, and returns it.
func (p pair) host(c *rig.Cluster, except *rig.Node) (host *rig.Node) {
	p.t.Helper()
	rig.Wait(p.t, "all instances to run on one node", patience, func() error {
		all, err := p.node.TryPS("--status", "running")
		if err != nil || len(all) != 3 {
			return errors.Join(err, rig.Want("the number of instances", len(all), 3))
		}
		host = c.Get(all[0].NodeName)
		apart := slices.ContainsFunc(all, func(i rig.Instance) bool { return i.NodeName != host.Name })
		return errors.Join(rig.Want("being apart", apart, false), rig.Want("being on the old node", host == except, false))
	})
	return host
}

//test:nightly
func TestCopiesMoveTogetherAndLoseNoAnsweredWrite(t *testing.T) {
	t.Parallel()
	c := formVoters(t, 3)
	p := newPair(t, c.Any())
	const deploy = "EARLY=true AT='@every 2s' wasmatrix deploy"
	others := func(host *rig.Node) []*rig.Node {
		all := slices.DeleteFunc(slices.Clone(c.Nodes()), func(n *rig.Node) bool { return n == host })
		p.node = all[0]
		return all
	}
	p.types(deploy, 0, "Release 1")
	host := p.host(c, nil)
	answers(t, p.node, "/motto/changed", "200 ")

	s := p.shop(c.Nodes()...)
	p.types("V=2 "+deploy+" && wasmatrix node drain "+host.Name+" && wasmatrix node resume "+host.Name, 0, "")
	host = p.host(c, host)
	p.servesAll(s)

	s = p.shop(c.Nodes()...)
	others(host)
	host.Pause()
	next := p.host(c, host)
	host.Continue()
	p.keeps(s)
	rig.WaitReady(t, c.Nodes()...)
	host = p.host(c, host)
	must(t, rig.Want("the host after the return of the frozen one", host.Name, next.Name))

	s = p.shop(others(host)...)
	rolling := p.command("V=slow " + deploy + " --no-trial")
	must(t, rolling.Start())
	serves(t, p.node, "/", "200 vslow ") // an old copy serves, too
	host.Kill()
	failed := rolling.Wait()
	p.host(c, host)
	p.keeps(s)
	if failed != nil {
		t.Log("the deploy has failed:", failed)
		p.types("V=slow "+deploy, 0, "")
	}
	p.hasCopies("vslow c0", "vslow c1")
	answers(t, p.node, "/read/motto.txt", " changed")
}

// Two processes of Node.js are the judge.
func TestCopiesGetTheResultsAndErrorCodesOfSQLite(t *testing.T) {
	t.Parallel()
	p := project{t, product.Form(t, 1).Any(), t.TempDir()}
	must(t, os.CopyFS(p.dir, os.DirFS("../testdata/contend")))
	for _, early := range []bool{false, true} {
		settings := fmt.Sprintf("export STEPS=800 SEED=%d EARLY=%t APP=early-%[2]t; ", 1+rand.IntN(1e6), early)
		t.Log(settings)
		p.types(settings+"wasmatrix deploy", 0, "Release 1")
		p.types(settings+`mkdir $APP && cd $APP && { WASMATRIX_COPY=0 node ../server.js & WASMATRIX_COPY=1 node ../server.js; wait; } &&
			curl -sS -H "Host: $APP.test" `+ingress(p.node)+`/outcomes | diff outcomes - && cd .. && rm -r $APP`, 0, "")
	}
}
