package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/coder/websocket"
	"github.com/prometheus/procfs"
	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

const (
	// counterPeer runs the app counter in workerd.
	counterPeer = "workerd.mjs"
	// hibernation is longer than an idle object stays in memory.
	hibernation   = 13 * time.Second
	objectClients = 64
)

// callObject measures a counter on one node, and on three.
func callObject(b *bench) {
	f := rig.InstallFrameworks(b)
	n, ours, peer := deployBeside(b, f, "counter", counterPeer)
	for _, guests := range []string{"fresh guests", "http-reuse"} {
		if guests == "http-reuse" {
			n.JSON(new(any), "update", "--http-reuse", "counter.worker")
		}
		for _, method := range []string{"write", "read"} {
			cpu, _ := compareLoad(b, "/"+method+"/a", ours, peer)
			report(b, "CPU for a "+method+" with "+guests, cpu[0], 0, "")
			report(b, "the same, compared to workerd", cpu[0].Seconds()/cpu[1].Seconds(), 1, "times")
		}
	}
	n.Kill()
	leader, other := databaseLeader(b, deployCounter(b, f))
	for n, through := range []*rig.Node{leader, other} {
		_, rate := compareLoad(b, "/write/a", observed{urlOf(through), through.PID()}, peer)
		report(b, "writes with three copies, through "+[]string{"the object's node", "another node"}[n], rate[0], 0, "per second")
		b.reportLeast("the same, compared to workerd with one", rate[0]/rate[1], 0.7)
	}
}

func urlOf(n *rig.Node) string { return "http://" + n.IP + ":8080" }

// compareLoad returns the medians of the CPU time for a request, and of the rate, of two servers.
func compareLoad(b *bench, path string, servers ...observed) (cpu [2]time.Duration, rate [2]float64) {
	var times [2][]time.Duration
	var turns [2][]latency
	for range httpRounds {
		for n, s := range servers {
			before, l := s.used(b), ask(b, s.url+path, objectClients)
			times[n], turns[n] = append(times[n], (s.used(b)-before)/time.Duration(l.rate*httpTurn.Seconds())), append(turns[n], l)
		}
	}
	for n := range servers {
		cpu[n], rate[n] = quantile(times[n], 0.5), median(turns[n]).rate
	}
	return cpu, rate
}

func deployCounter(b *bench, f rig.Frameworks) *rig.Cluster {
	c := b.formed(3)
	c.Any().JSON(new(any), "deploy", "--timeout", "5m", f.Build(b, "counter"))
	rig.WaitReady(b, c.Nodes()...)
	return c
}

// keepObjects measures the memory of live objects, and how long it takes to wake one.
func keepObjects(b *bench) {
	const count = 1000
	_, ours, peer := deployBeside(b, rig.InstallFrameworks(b), "counter", counterPeer)
	for _, s := range []observed{ours, peer} {
		name, goal := s.title(ours)
		callEach(b, s.url+"/write/asleep", 0, 100, 1)
		settle(hibernation)
		waking := callEach(b, s.url+"/read/asleep", 0, 100, 1)
		report(b, "waking an object for a read, p50"+name, waking, time.Duration(goal)*10*time.Millisecond, "")
		settle(2 * hibernation)
		before := s.memory(b)
		callEach(b, s.url+"/stay/", 0, count, 4)
		report(b, "memory (PSS) of a live object that has written"+name, (s.memory(b)-before)/count, goal*1024, "KiB")
	}
}

// title returns what follows the name of a result, and 1 if it has a goal.
func (s observed) title(ours observed) (string, float64) {
	if s == ours {
		return "", 1
	}
	return ", in workerd", 0
}

// memory returns the PSS in KiB.
func (s observed) memory(b *bench) float64 {
	process, err := procfs.NewProc(s.pid)
	if err != nil {
		b.Fatal(err)
	}
	sum, err := process.ProcSMapsRollup()
	if err != nil {
		b.Fatal(err)
	}
	return float64(sum.Pss) / 1024
}

// callEach sends a request for each number in a range, and returns their median time.
func callEach(b *bench, prefix string, from, to, atOnce int) time.Duration {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: atOnce}}
	defer client.CloseIdleConnections()
	var calls errgroup.Group
	calls.SetLimit(atOnce)
	took := make([]time.Duration, to-from)
	for n := range took {
		calls.Go(func() error {
			began := time.Now()
			resp, err := client.Get(fmt.Sprint(prefix, from+n))
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			text, err := io.ReadAll(resp.Body)
			took[n] = time.Since(began)
			return cmp.Or(err, rig.Want("the status of "+string(text), resp.StatusCode, http.StatusOK))
		})
	}
	if err := calls.Wait(); err != nil {
		b.Fatal(err)
	}
	return quantile(took, 0.5)
}

// keepSockets opens WebSockets to an object from several addresses, and lets it hibernate.
func keepSockets(b *bench) {
	const perAddress = 2000
	_, ours, peer := deployBeside(b, rig.InstallFrameworks(b), "counter", counterPeer)
	for _, s := range []observed{ours, peer} {
		name, goal := s.title(ours)
		count := 10_000
		if s == peer { // it needs two descriptors for each, and a process may have only 20,000
			count = 9900
		}
		callEach(b, s.url+"/read/", 0, 1, 1)
		var room chatRoom
		before := s.memory(b)
		for n := range count {
			from := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, byte(2+n/perAddress))}}
			conn, _, err := websocket.Dial(context.Background(), s.url+"/socket/0", //nolint:bodyclose // Dial does that
				&websocket.DialOptions{HTTPClient: &http.Client{Transport: &http.Transport{DialContext: from.DialContext}}})
			if err != nil {
				b.Fatal(fmt.Errorf("socket %d%s: %w", n, name, err))
			}
			room.conns = append(room.conns, conn)
		}
		settle(hibernation)
		each := (s.memory(b) - before) / float64(count)
		report(b, fmt.Sprint("memory (PSS) of a hibernating socket, with ", count, name), each, goal*60, "KiB")
		report(b, "one message to all of them"+name, room.broadcast(b), 0, "")
		room.close()
	}
}

// loseObjects kills the host of few objects with alarms, and of many.
func loseObjects(b *bench) {
	const few = 100
	c, made := deployCounter(b, rig.InstallFrameworks(b)), 0
	var calls, failovers []time.Duration
	for _, count := range []int{few, max(b.tenants, few+1)} {
		leader, _ := databaseLeader(b, c)
		callEach(b, urlOf(leader)+"/remind/", made, count, objectClients)
		settle(2 * hibernation)
		callEach(b, urlOf(leader)+"/write/", 0, few, 1)
		var writes, outages []time.Duration
		for range 20 {
			writes = append(writes, callEach(b, urlOf(leader)+"/write/", 0, few, 1))
		}
		for range 5 {
			outages = append(outages, loseObjectHost(b, c))
		}
		calls, failovers, made = append(calls, quantile(writes, 0.5)), append(failovers, quantile(outages, 0.5)), count
		report(b, fmt.Sprintf("a write among %d objects with alarms, p50", count), quantile(writes, 0.5), 0, "")
		report(b, "host killed until they answer, median of 5", quantile(outages, 0.5), 4*time.Second, "")
		report(b, "the same, slowest", quantile(outages, 1), 0, "")
	}
	report(b, "a write among many, compared to few", calls[1].Seconds()/calls[0].Seconds(), 2, "times")
	report(b, "a failover, likewise", failovers[1].Seconds()/failovers[0].Seconds(), 2, "times")
}

func loseObjectHost(b *bench, c *rig.Cluster) time.Duration {
	leader, other := databaseLeader(b, c)
	began := time.Now()
	leader.Kill()
	rig.Wait(b, "the object", time.Minute, func() error { return getOK(urlOf(other) + "/write/0") })
	took := time.Since(began)
	leader.Restart()
	rig.WaitReady(b, c.Nodes()...)
	settle(3 * time.Second)
	return took
}
