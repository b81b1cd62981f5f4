package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// visitedRooms counts the visits of each room. It fails unless /APP/COUNT/ROOM has the new count.
const visitedRooms = `import { DurableObject } from 'cloudflare:workers';
export class Room extends DurableObject {
  async visit() {
    const count = ((await this.ctx.storage.get('count')) ?? 0) + 1;
    await this.ctx.storage.put('count', count);
    return count;
  }
}
export default {
  async fetch(request, env) {
    const [, want, room] = request.url.match(/\/(\d+)\/(\d+)$/) ?? [];
    const count = room && String(await env.ROOM.getByName(room).visit());
    return new Response(count, { status: count === want ? 200 : 409 });
  },
};`

// restoreObjects restores an app with one object, and one with a thousand, to a time before many
// commits of other databases. It has one voter, because three would take much longer for those.
func restoreObjects(b *bench) {
	n, objects := b.formed(1).Any(), map[string]int{"one": 1, "many": 1000}
	visit := func(count int) {
		for app, rooms := range objects {
			callEach(b, fmt.Sprintf("%s/%s/%d/", urlOf(n), app, count), 0, rooms, 8)
		}
	}
	for app := range objects {
		dir := b.TempDir()
		file := fmt.Sprintf("app: %s\ncomponents:\n  web: {module: app.js, http: /%[1]s, count: 1, objects: {ROOM: Room}}\n", app)
		if err := errors.Join(os.WriteFile(filepath.Join(dir, "app.js"), []byte(visitedRooms), 0o600),
			os.WriteFile(filepath.Join(dir, "wasmatrix.yaml"), []byte(file), 0o600)); err != nil {
			b.Fatal(err)
		}
		n.JSON(new(any), "deploy", "--timeout", "5m", dir)
	}
	rig.WaitReady(b, n)
	visit(1)
	to := time.Now().UTC().Format(time.RFC3339Nano)
	visit(2)
	commitElsewhere(b, n)
	behind := fmt.Sprintf(" behind %d commits", b.commits)
	one, _ := timeRestore(b, n, "one", to)
	report(b, "`app restore` of one object"+behind, one, 0, "")
	many, pause := timeRestore(b, n, "many", to)
	report(b, "`app restore` of 1,000 objects"+behind, many, 0, "")
	report(b, "1,000 objects compared to one", float64(many)/float64(one), 3, "times")
	report(b, "pause of the app with 1,000 objects", pause, 10*time.Second, "")
	visit(2)
}

// commitElsewhere makes the commits of -commits. Each writer has its own database: the history
// would record the concurrent transactions of one database as a single change.
func commitElsewhere(b *bench, n *rig.Node) {
	conn, err := n.Connect()
	if err != nil {
		b.Fatal(err)
	}
	defer conn.Close()
	writers, ctx := errgroup.WithContext(context.Background())
	for writer := range manyWriters {
		writers.Go(func() error {
			return commitTo(ctx, pb.NewDataServiceClient(conn), fmt.Sprint("other", writer), (b.commits+writer)/manyWriters)
		})
	}
	if err := writers.Wait(); err != nil {
		b.Fatal(err)
	}
}

func commitTo(ctx context.Context, client pb.DataServiceClient, name string, commits int) error {
	const atOnce = 500
	stream, err := client.UseDatabase(ctx)
	ask := func(req *pb.UseDatabaseRequest) {
		if err == nil {
			err = stream.Send(req)
		}
		for left := max(len(req.GetStatements()), 1); left > 0 && err == nil; left-- {
			var resp *pb.UseDatabaseResponse
			if resp, err = stream.Recv(); err == nil {
				err = rig.Want("the error", resp.GetError(), "")
			}
		}
	}
	ask(&pb.UseDatabaseRequest{ProviderId: capability.TypeSQL, Database: name})
	ask(&pb.UseDatabaseRequest{Statements: []string{"CREATE TABLE t (v)"}})
	for ; commits > 0; commits -= atOnce {
		ask(&pb.UseDatabaseRequest{Statements: slices.Repeat([]string{"INSERT INTO t VALUES (randomblob(100))"}, min(commits, atOnce))})
	}
	return err
}

// timeRestore returns how long a restore takes, and the longest time without an answer of the app.
func timeRestore(b *bench, n *rig.Node, app, to string) (took, pause time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*patience)
	defer cancel()
	cpu, _ := n.CPUTime() // it is only logged
	began, ended := time.Now(), make(chan error, 1)
	go func() {
		said, err := n.Command(ctx, "app", "restore", app, "--to", to, "--yes").CombinedOutput()
		if took = time.Since(began); err != nil {
			err = fmt.Errorf("restore %s: %w: %s", app, err, said)
		}
		ended <- err
	}()
	client, tick := &http.Client{Timeout: patience}, time.Tick(20*time.Millisecond)
	for answered, done := began, false; !done && ctx.Err() == nil; <-tick {
		over := len(ended) > 0
		resp, err := client.Get(urlOf(n) + "/" + app)
		if err != nil {
			b.Fatal(err)
		}
		_, err = io.Copy(io.Discard, resp.Body)
		if errors.Join(err, resp.Body.Close()) == nil && resp.StatusCode == http.StatusOK {
			pause, answered, done = max(pause, time.Since(answered)), time.Now(), over
		}
	}
	if err := errors.Join(<-ended, ctx.Err()); err != nil {
		b.Fatal(err)
	}
	after, _ := n.CPUTime()
	b.Logf("  the restore of %s took %s of the node's CPU", app, after-cpu)
	return took, pause
}
