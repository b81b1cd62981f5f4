package provider

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob/blobtest"
	blobmemory "github.com/wasmatrix/wasmatrix/store/blob/memory"
	"github.com/wasmatrix/wasmatrix/store/overlay"
)

// newTrialCluster returns a cluster with a provider of each type. Its leader has the keys.
func newTrialCluster(t *testing.T) (c *sqlCluster, leader, follower *site) {
	t.Helper()
	c = newSQLCluster(t)
	leader, follower = c.leader()
	blobs := &blobmemory.Blobs{}
	table := tableOf(2, []*pb.Provider{
		running("sql", "sql", "raft:", "timeout", "30s", "quota", "100MiB"), running("queue", "queue", "raft:"),
		running("blob", "blob", "raft:"), running("http", "http", "direct:"), running("tcp", "tcp", "direct:"),
		running("kv", "kv", "memory:"), running("messaging", "messaging", "embedded:"),
		running("pg", "sql", "postgres://user@db.example.com/shop"),
	}, c.voters...)
	table.Databases = leader.table.GetDatabases()
	table.Places["kv"] = &pb.ProviderPlaces{Nodes: []*pb.ProviderPlace{{NodeId: leader.id, RpcAddr: leader.addr}}}
	table.Places["pg"] = &pb.ProviderPlaces{} // no node connects to it
	for _, v := range c.voters {
		v.cfg.Blobs = func(string, capability.Quota, time.Duration) capability.Blobs { return blobs }
		v.Set(table)
	}
	return c, leader, follower
}

func (s *site) trial(t *testing.T, app string) *overlay.Overlay {
	t.Helper()
	o, err := s.Overlay(t.Context(), app, t.TempDir(), true)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(o.Close)
	return o
}

// appGuest makes calls of all kinds, and describes their answers.
type appGuest struct {
	*capability.Session

	ctx           context.Context //nolint:containedctx // of the test
	states        [4]capability.SQLState
	inTransaction [4]bool
}

func newAppGuest(t *testing.T, app string, d capability.Directory) *appGuest {
	t.Helper()
	var grants []*pb.Grant
	for id, permissions := range map[string]string{
		"sql": "sql:read sql:write sql:database:*", "pg": "sql:read", "queue": "queue:send",
		"kv": "kv:read kv:write kv:delete", "blob": "blob:read blob:write blob:delete blob:bucket:*",
		"http": "http:request http:domain:api.example.invalid", "messaging": "msg:publish msg:subscribe",
		"tcp": "tcp:connect:mail.example.invalid:587 tcp:connect:localhost:587",
	} {
		kind, _, _ := strings.Cut(strings.Replace(permissions, "msg", "messaging", 1), ":")
		grants = append(grants, &pb.Grant{CapabilityId: id, ProviderType: kind, Permissions: strings.Fields(permissions)})
	}
	caller := capability.Caller{InstanceID: "0190a000-0000-7000-8000-000000000001", Name: app, App: app}
	g := &appGuest{Session: capability.NewSession(caller, grants, d, quiet{}), ctx: t.Context()}
	for n := range g.states { // so a writer doesn't wait for an open transaction
		g.states[n] = capability.SQLState{Patient: true, BusyTimeout: new(time.Millisecond)}
	}
	t.Cleanup(g.Close)
	return g
}

// run runs a statement on a connection. The last one leads to a second database.
func (g *appGuest) run(n int, s capability.Statement) (capability.Result, error) {
	id := capability.Connection{Number: uint32(n), CapabilityID: "sql"}
	if n == len(g.states)-1 {
		id.Database = g.Caller().App + ".second.db"
	}
	s.State = &g.states[n]
	r, err := g.Run(g.ctx, id, s)
	g.inTransaction[n] = r.InTransaction
	return r, err
}

func (g *appGuest) sql(n int, s capability.Statement) string {
	r, err := g.run(n, s)
	var values []string
	for v := range r.Rows.All() {
		values = append(values, fmt.Sprintf("%d%q", v.Int, v.Bytes))
	}
	state := g.states[n]
	return fmt.Sprint(r.Columns, values, r.Changes, r.LastInsertID, r.InTransaction, statusIn(err), err,
		state.Changes, state.TotalChanges, state.Commits, state.Settings)
}

// must runs a statement that must succeed, and returns its first value as a number.
func (g *appGuest) must(t testing.TB, n int, text string) int64 {
	t.Helper()
	r, err := g.run(n, capability.Statement{Text: text})
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	v, _, _ := r.Rows.Next()
	return v.Int
}

func statusIn(err error) capability.Status {
	if err == nil {
		return capability.OK
	}
	return capability.FromError(err).Status
}

// load replaces the database of the first connection by a file.
func (g *appGuest) load(file []byte) string {
	g.Disconnect(9)
	var err error
	for _, part := range []capability.Value{{Kind: capability.Blob, Bytes: file}, {Kind: capability.Null}} {
		at := capability.Value{Kind: capability.Integer}
		if part.Kind == capability.Null {
			at.Int = int64(len(file))
		}
		s := capability.LoadFile.With(at, part)
		if _, err = g.Run(g.ctx, capability.Connection{Number: 9, CapabilityID: "sql"}, s); err != nil {
			break
		}
	}
	return fmt.Sprint(statusIn(err), err)
}

func (g *appGuest) blob(key string, from int64) string {
	open, err := g.Blobs("blob").Open(g.ctx, "", key)
	if err != nil {
		return statusIn(err).String()
	}
	defer open.Close()
	_, _ = open.Seek(min(from, open.Size), io.SeekStart)
	content, err := io.ReadAll(open)
	return fmt.Sprint(open.Size, open.ETag, open.ContentType, open.Metadata, len(content), checksumOf(content), err)
}

func checksumOf(content []byte) (sum uint64) {
	for _, b := range content {
		sum = sum*31 + uint64(b)
	}
	return sum
}

// contents ends the guest's connections, and describes all of its data.
func (g *appGuest) contents() (all []string) {
	for n := range g.states {
		g.Disconnect(uint32(n))
		g.states[n] = capability.SQLState{}
	}
	for _, n := range []int{0, len(g.states) - 1} {
		for _, text := range []string{
			"SELECT name, sql FROM sqlite_schema ORDER BY 1", "SELECT * FROM a", "SELECT * FROM b", "PRAGMA user_version",
			"PRAGMA integrity_check", "SELECT id, queue, state, data FROM wasmatrix_jobs ORDER BY 1",
		} {
			all = append(all, g.sql(n, capability.Statement{Text: text}))
		}
	}
	for _, key := range drawnKeys {
		e, err := g.Get(g.ctx, "kv", "", key)
		all = append(all, fmt.Sprint(string(e.Value), statusIn(err)), g.blob(key, 0))
	}
	return all
}

// The statements of the drawn calls. Braces hold choices, and N is a number.
var (
	drawnWrites = []string{
		"CREATE TABLE IF NOT EXISTS {a|b}(id INTEGER PRIMARY KEY, v {UNIQUE|})", "INSERT INTO {a|b}(v) VALUES (N)",
		"INSERT OR {FAIL|ROLLBACK|REPLACE} INTO a(id, v) VALUES (N, N), (N, N) RETURNING *",
		"INSERT INTO {a|b}(v) VALUES (printf('%.N000c', 'x'))", "UPDATE a SET v = v || N WHERE id > N",
		"DELETE FROM {a|b} WHERE id {=|>} N", "PRAGMA user_version = N", "CREATE INDEX i ON a(v)", "ALTER TABLE a ADD x DEFAULT N",
		"DROP {TABLE b|INDEX i}", "VACUUM", "UPDATE a SET v = N WHERE id = N; DELETE FROM b WHERE id = N; SELECT changes()",
	}
	drawnOthers = []string{
		"SELECT * FROM {a|a|b|m}", "SELECT count(*), sum(length(v)) FROM a", "SELECT last_insert_rowid(), total_changes()",
		"BEGIN {|IMMEDIATE}", "BEGIN; SELECT count(*) FROM sqlite_schema", "{COMMIT|COMMIT|ROLLBACK}", "COMMIT",
		"{SAVEPOINT|RELEASE|ROLLBACK TO} s", "CREATE TEMP TABLE m AS SELECT * FROM a", "INSERT INTO m(v) VALUES (N)",
		"PRAGMA {foreign_keys|recursive_triggers|journal_mode}{| = 0| = WAL}", "PRAGMA {page_count|freelist_count|user_version}",
	}
	drawnKeys   = []string{"a", "a/1", "a/2", "a/3", "b", "b/1", "c"}
	drawnChoice = regexp.MustCompile(`\{[^}]*\}|\bN(\b|000)`)
)

func drawStatement(t *rapid.T, from []string) string {
	return drawnChoice.ReplaceAllStringFunc(rapid.SampledFrom(from).Draw(t, "text"), func(choice string) string {
		if rest, isNumber := strings.CutPrefix(choice, "N"); isNumber {
			return strconv.Itoa(rapid.IntRange(1, 9).Draw(t, "number")) + rest
		}
		return rapid.SampledFrom(strings.Split(choice[1:len(choice)-1], "|")).Draw(t, "choice")
	})
}

// drawnCall returns the answer, and whether it has written.
type drawnCall func(g *appGuest) (answer string, wrote bool)

// drawKeyCall draws a call for a key. Revisions differ between stores, so only their order counts.
func drawKeyCall(t *rapid.T, key string) drawnCall {
	kind, number := rapid.IntRange(0, 4).Draw(t, "kind"), rapid.IntRange(0, 3).Draw(t, "number")
	value := rapid.SampledFrom([]string{"", "7", "text"}).Draw(t, "value")
	prefix := rapid.SampledFrom([]string{"", "a", "a/", "d"}).Draw(t, "prefix")
	return func(g *appGuest) (string, bool) {
		before, existed, _ := g.Exists(g.ctx, "kv", "", key)
		condition := []*uint64{nil, &before, new(uint64(0)), new(before + 1)}[number]
		switch kind {
		case 0:
			o := capability.SetOptions{IfRevision: condition, TTL: time.Duration(len(prefix)) * time.Hour}
			revision, err := g.Set(g.ctx, "kv", "", key, []byte(value), o)
			return fmt.Sprint(existed, revision > before, statusIn(err)), err == nil
		case 1:
			deleted, err := g.Delete(g.ctx, "kv", "", key, condition)
			return fmt.Sprint(deleted, statusIn(err)), err == nil
		case 2:
			sum, err := g.Increment(g.ctx, "kv", "", key, int64(number))
			return fmt.Sprint(sum, err), err == nil
		case 3:
			e, err := g.Get(g.ctx, "kv", "", key)
			return fmt.Sprint(string(e.Value), e.Revision == before, e.Expires.IsZero(), err), false
		}
		keys, more, err := g.List(g.ctx, "kv", "", prefix, key[:min(len(value), len(key))], number+1)
		return fmt.Sprint(keys, more, err), false
	}
}

func drawBlobCall(t *rapid.T, key string) drawnCall {
	kind, number := rapid.IntRange(0, 4).Draw(t, "kind"), rapid.IntRange(0, 3).Draw(t, "number")
	size := rapid.SampledFrom([]int{0, 5, 1 << 16, 140_000}).Draw(t, "size")
	prefix := rapid.SampledFrom([]string{"", "a", "a/", "d"}).Draw(t, "prefix")
	return func(g *appGuest) (string, bool) {
		blobs := g.Blobs("blob")
		before, _ := blobs.Head(g.ctx, "", key)
		conditions := []capability.BlobCondition{{}, {Match: before.ETag}, {NoneMatch: capability.AnyETag}, {Match: "other"}}
		switch kind {
		case 0, 1:
			o := capability.PutOptions{If: conditions[number*kind], Metadata: map[string]string{"prefix": prefix}}
			info, err := blobs.Put(g.ctx, "", key, bytes.NewReader(blobtest.Content(uint64(number), size)), o)
			return fmt.Sprint(before.Size, info.Size, info.ETag, err), err == nil
		case 2:
			existed, err := blobs.Delete(g.ctx, "", key, conditions[number].Match)
			return fmt.Sprint(existed, err), err == nil
		case 3:
			return g.blob(key, int64(number)*40_000), false
		}
		all, more, err := blobs.List(g.ctx, "", prefix, key[:min(size, len(key))], number+1)
		answer := fmt.Sprint(more, err)
		for _, info := range all {
			answer += fmt.Sprint(" ", info.Key, info.Size, info.ETag)
		}
		return answer, false
	}
}

// comparison has four guests. The trial runs on an overlay of production, and its twin on a real
// copy. Production's twin never meets a trial.
type comparison struct {
	production, productionTwin, trial, trialTwin *appGuest

	hidden map[string]bool // the keys and blobs that the trial has written
	file   []byte          // a database to load
	jobs   int
}

func (c *comparison) compare(t *rapid.T, call drawnCall) (wrote bool) {
	got, wrote := call(c.trial)
	if want, _ := call(c.trialTwin); got != want {
		t.Fatalf("the overlay answers\n%.500s\nand a real store\n%.500s", got, want)
	}
	return wrote
}

var schemaError = regexp.MustCompile(`INVALID_REQUEST.*(no such |already exists|duplicate column)`)

// compareStatement runs a statement. If it doesn't fit the schema, SQLite notices that before or
// after it takes its locks, depending on what a pooled connection has cached. So either side may
// fail at a lock instead, and both then give up their locks.
func (c *comparison) compareStatement(t *rapid.T, n int, s capability.Statement) {
	got, want := c.trial.sql(n, s), c.trialTwin.sql(n, s)
	unfit := schemaError.MatchString(got) || schemaError.MatchString(want)
	if got != want && (!unfit || strings.Contains(got+want, "OK <nil>")) {
		t.Fatalf("the overlay answers\n%.500s\nand a real database\n%.500s", got, want)
	}
	if unfit {
		for _, g := range []*appGuest{c.trial, c.trialTwin} {
			g.sql(n, capability.Statement{Text: "ROLLBACK"})
		}
		c.trial.states[n] = c.trialTwin.states[n]
	}
}

// produce makes a call in production. Unlike rows, its keys and blobs show in the trial.
func (c *comparison) produce(t *rapid.T) {
	guests := []*appGuest{c.production, c.productionTwin}
	n := rapid.SampledFrom([]int{0, 3}).Draw(t, "connection")
	s, key := capability.Statement{Text: drawStatement(t, drawnWrites)}, rapid.SampledFrom(drawnKeys).Draw(t, "key")
	keyCall, blobCall := drawKeyCall(t, key), drawBlobCall(t, key)
	for _, g := range guests {
		g.sql(n, s)
		keyCall(g)
		blobCall(g)
	}
	if c.trial == nil {
		c.trialTwin.sql(n, s)
	}
	if !c.hidden["kv"+key] {
		keyCall(c.trialTwin)
	}
	if !c.hidden["blob"+key] {
		blobCall(c.trialTwin)
	}
}

func (c *comparison) actions() map[string]func(*rapid.T) {
	statement := func(from []string) func(*rapid.T) {
		return func(t *rapid.T) {
			n := rapid.IntRange(0, 3).Draw(t, "connection")
			s := capability.Statement{Text: drawStatement(t, from), ReadOnly: rapid.IntRange(0, 15).Draw(t, "read-only") == 15}
			c.compareStatement(t, n, s)
		}
	}
	stored := func(kind string, draw func(*rapid.T, string) drawnCall) func(*rapid.T) {
		return func(t *rapid.T) {
			key := rapid.SampledFrom(drawnKeys).Draw(t, "key")
			if c.compare(t, draw(t, key)) {
				c.hidden[kind+key] = true
			}
		}
	}
	return map[string]func(*rapid.T){
		"produce": c.produce, "write": statement(drawnWrites), "write again": statement(drawnWrites),
		"other": statement(drawnOthers), "another": statement(drawnOthers),
		"key": stored("kv", drawKeyCall), "blob": stored("blob", drawBlobCall),
		"job or load": c.sendOrLoad,
	}
}

func (c *comparison) sendOrLoad(t *rapid.T) {
	c.jobs++
	job := capability.Job{ID: fmt.Sprintf("0190a000-0000-7000-8000-%012d", c.jobs), Data: []byte("data")}
	job.Key = rapid.SampledFrom([]string{"", "once"}).Draw(t, "key")
	kind := rapid.IntRange(0, 7).Draw(t, "kind")
	open := slices.Index(c.trial.inTransaction[:3], true) // another writer would wait for it
	c.compare(t, func(g *appGuest) (string, bool) {
		switch {
		case open >= 0:
			return fmt.Sprint(g.SendJobIn(g.ctx, uint32(open), "queue", "mail", job)), false
		case kind >= 5:
			answer := g.load([][]byte{c.file, {}, bytes.Repeat([]byte("no database"), 400)}[kind-5])
			for n := range 3 { // those with temporary tables lose them at their next read
				answer += g.sql(n, capability.Statement{Text: "SELECT count(*) FROM sqlite_schema"})
			}
			return answer, false
		}
		return fmt.Sprint(g.SendJob(g.ctx, "queue", "mail", job)), false
	})
}

func TestTrialAnswersLikeACopyAndChangesNothing(t *testing.T) {
	t.Parallel()
	_, leader, follower := newTrialCluster(t)
	_, other, _ := newTrialCluster(t)
	source := newAppGuest(t, "source", leader)
	source.must(t, 0, "CREATE TABLE a(id INTEGER PRIMARY KEY, v); INSERT INTO a(v) VALUES ('loaded')")
	r, err := source.run(0, capability.Statement{Text: "SELECT wasmatrix_file(0) FROM a"})
	file, _, _ := r.Rows.Next()
	if err != nil || len(file.Bytes) == 0 {
		t.Fatalf("read the file of a database: %v", err)
	}
	c := &comparison{file: file.Bytes}
	runs := 0
	rapid.Check(t, func(rt *rapid.T) {
		runs++
		app := fmt.Sprint("shop", runs)
		c.production, c.productionTwin = newAppGuest(t, app, leader), newAppGuest(t, "twin"+app, other)
		c.trial, c.trialTwin, c.hidden = nil, newAppGuest(t, app, other), map[string]bool{}
		if rapid.IntRange(0, 9).Draw(rt, "empty") < 9 {
			for _, g := range []*appGuest{c.production, c.productionTwin, c.trialTwin} {
				g.must(t, 0, "BEGIN; CREATE TABLE a(id INTEGER PRIMARY KEY, v); CREATE TABLE b(id INTEGER PRIMARY KEY, v UNIQUE);"+
					"INSERT INTO a(v) VALUES (1), (2), (zeroblob(9000)); COMMIT")
			}
			for range rapid.IntRange(0, 10).Draw(rt, "earlier calls") {
				c.produce(rt)
			}
		}
		c.trialTwin.Close()
		c.trialTwin = newAppGuest(t, app, other)
		o := rapid.SampledFrom([]*site{leader, follower}).Draw(rt, "node").trial(t, app)
		c.trial = newAppGuest(t, app, o)
		defer func() {
			for _, g := range []*appGuest{c.production, c.productionTwin, c.trial, c.trialTwin} {
				g.Close()
			}
			o.Close()
		}()
		rt.Repeat(c.actions())
		if got, want := c.trial.contents(), c.trialTwin.contents(); !slices.Equal(got, want) {
			rt.Fatalf("the trial ends with\n%.200q\nand its twin with\n%.200q", got, want)
		}
		if got, want := c.production.contents(), c.productionTwin.contents(); !slices.Equal(got, want) {
			rt.Fatalf("production ends with\n%.200q\nand without a trial with\n%.200q", got, want)
		}
		if o.Doubt() != nil || len(o.TakeRefused()) > 0 {
			rt.Fatalf("the overlay has the doubt %v, and has refused %q", o.Doubt(), o.TakeRefused())
		}
	})
}
