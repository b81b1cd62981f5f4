package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/prometheus/procfs"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
	"github.com/wasmatrix/wasmatrix/logging/logbook"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// costOfLogs compares a node with one of the version of -against, or else with one that keeps no
// logs.
func costOfLogs(b *bench) {
	with, own, flags, other := b.formed(1), b.product, []string{"--keep-logs", "0"}, "`--keep-logs 0`"
	if b.against != "" {
		b.product, flags, other = rig.NewProduct(b.against), nil, "the version of -against"
	}
	without := b.formed(1, flags...)
	b.product = own
	settle(20 * time.Second)
	more := anonymousMiB(b, with.Any()) - anonymousMiB(b, without.Any())
	report(b, "more memory of an idle node than with "+other+", without the pages of the binary", more, 10, "MiB")
	source := filepath.Join(b.root, "bench", "testdata", "logs")
	for n, module := range []string{
		source + ".js", b.built(guest.BuildC(context.Background(), source+".c", "-mexec-model=reactor")),
	} {
		language := []string{"JavaScript", "C"}[n]
		ours, _ := startHandler(b, with, language, module)
		theirs, _ := startHandler(b, without, language, module)
		both := rates(b, ours, theirs)
		b.add(row{
			what:   fmt.Sprintf("requests to a handler in %s that logs a line (%.0f/s), compared to %s", language, both[0], other),
			result: show(both[0]/both[1], "times"), target: "≥ 0.90 times", missed: both[0] < 0.9*both[1],
		})
	}
}

// anonymousMiB leaves out mapped files: how much of a binary is resident varies by several MiB with
// the state of the page cache.
func anonymousMiB(b *bench, n *rig.Node) float64 {
	process, err := procfs.NewProc(n.PID())
	if err != nil {
		b.Fatal(err)
	}
	status, err := process.NewStatus()
	if err != nil {
		b.Fatal(err)
	}
	return float64(status.RssAnon) / mib
}

// searchLogs looks for the first of 10 million lines, which are all from the last day, and each of
// another request. They are written without a guest, which may write only 1 MiB a second.
func searchLogs(b *bench) {
	const lines = 10_000_000
	c := b.formed(1)
	n := c.Any()
	deployNeighbor(b, c, "shop")
	n.Kill()
	dir := filepath.Join(n.DataDir, "logbook")
	book, err := logbook.Open(logbook.Config{
		Dir: dir, Keep: logbook.DefaultKeep, Spare: func(int64) int64 { return math.MaxInt64 }, Log: slog.New(slog.DiscardHandler),
		Registerer: prometheus.NewRegistry(),
	})
	ended, end := context.WithCancel(context.Background())
	end()
	source := book.Source("shop", &pb.LogSource{Name: "shop.api"})
	e := logbook.Entry{Time: time.Now().Add(-23 * time.Hour), Kind: logbook.Stdout, RequestID: "first", Text: []byte("an Overdraft")}
	for e.Seq = 1; e.Seq <= lines && err == nil; e.Seq++ {
		if source.Add(&e); e.Seq%10_000 == 0 {
			err = book.Run(ended)
		}
		e.Time, e.RequestID = e.Time.Add(8*time.Millisecond), fmt.Sprintf("%016x", rand.Uint64())
		e.Text = fmt.Appendf(e.Text[:0], "level=INFO msg=\"order stored\" order=%d customer=%d total=%.2f took=%dms",
			e.Seq, rand.N(50_000), 200*rand.Float64(), rand.N(90))
	}
	if err != nil {
		b.Fatal(err)
	}
	n.Restart()
	rig.WaitReady(b, n)
	finds := func(args ...string) time.Duration {
		return medianOf(b, func() error { return rig.Want("lines", len(n.Logs(append(args, "shop")...)), 1) })
	}
	report(b, "`logs --request` among 10 million lines", finds("--request", "first"), time.Second/2, "")
	report(b, "`logs --search` for a word among them", finds("--since", "1d", "--search", "overdraft"), 2*time.Second, "")
	report(b, "their size on the disk", float64(bytesIn(b, dir))/1e6, 0, "MB")
}

func medianOf(b *bench, do func() error) time.Duration {
	var took []time.Duration
	for range 5 {
		began := time.Now()
		if err := do(); err != nil {
			b.Fatal(err)
		}
		took = append(took, time.Since(began))
	}
	return quantile(took, 0.5)
}

// alertOfLostQuorum kills the leader and another voter.
func alertOfLostQuorum(b *bench) {
	var heard atomic.Bool
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		heard.CompareAndSwap(false, bytes.Contains(body, []byte("there is no leader")))
	}))
	defer receiver.Close()
	c := b.formed(3)
	c.Any().JSON(new(any), "alert", "add", receiver.URL)
	for _, n := range []*rig.Node{c.Leader(), c.Followers()[0]} {
		n.Kill()
	}
	took := rig.Wait(b, "the alert", time.Minute, func() error { return rig.Want("heard", heard.Load(), true) })
	report(b, "quorum lost until the alert", took, 30*time.Second, "")
}
