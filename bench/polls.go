package main

import (
	"fmt"
	"path/filepath"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/wake"
)

// restartBesidePoll measures how much longer the restart of a process takes while a client waits in
// a long poll. The script ends its polls at SIGTERM, and the Go server waits for them.
func restartBesidePoll(b *bench) {
	const turns = 5
	for _, server := range []struct{ name, source string }{
		{"Node.js", filepath.Join(b.root, "bench", "testdata", "javascript", "polls.mjs")},
		{"Go", filepath.Join(b.root, "e2e", "testdata", "process")},
	} {
		n := b.product.Precompiled(b, "run", "--process", server.source).Form(b, 1).Any()
		n.Run("--name", "web", "--http", "/", "--process", "--volume", "/", "--capability", "sql=sql:read,sql:write",
			"--timeout", "10m", server.source)
		var alone, beside []time.Duration
		failed := 0
		for turn := range turns {
			alone = append(alone, timeRestart(b, n, 2*turn))
			took, err := timeRestartBesidePoll(b, n, 2*turn+1)
			if err != nil {
				b.Logf("  %v", err)
				failed++
			}
			beside = append(beside, took)
		}
		usual := quantile(alone, 0.5)
		report(b, fmt.Sprintf("%s: what one long poll adds to a restart of %s, median", server.name, show(usual, "")),
			max(0, quantile(beside, 0.5)-usual), time.Second, "")
		b.reportNone(server.name+": polls that failed then", float64(failed))
		n.Kill()
	}
}

func timeRestart(b *bench, n *rig.Node, version int) time.Duration {
	began := time.Now()
	if err := n.CLI("update", "--env", fmt.Sprint("VERSION=", version), "web").Err(); err != nil {
		b.Fatal(err)
	}
	return time.Since(began)
}

// timeRestartBesidePoll also returns the error of the poll.
func timeRestartBesidePoll(b *bench, n *rig.Node, version int) (took time.Duration, pollErr error) {
	server, ended := "http://"+n.IP+":8080", make(chan struct{})
	go func() {
		defer close(ended)
		pollErr = getOK(server + "/poll")
	}()
	time.Sleep(time.Second) // the age of the poll
	took = timeRestart(b, n, version)
	rig.Wait(b, "the end of the poll", time.Minute, func() error {
		if err := getOK(server + "/publish"); err != nil {
			return err
		}
		return rig.Want("its end", wake.Closed(ended), true)
	})
	return took, pollErr
}
