package provider

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob/blobtest"
	"github.com/wasmatrix/wasmatrix/store/kv/kvtest"
	"github.com/wasmatrix/wasmatrix/store/overlay"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

func wantDoubt(t *testing.T, o *overlay.Overlay, err error, cause string) {
	t.Helper()
	wantStatus(t, err, capability.Unavailable)
	if doubt := o.Doubt(); doubt == nil || !strings.Contains(doubt.Error(), cause) {
		t.Errorf("the overlay has the doubt %v, want one with %q", doubt, cause)
	}
}

func errorOf[T any](_ T, err error) error { return err }

func TestTrialKeepsToItsBounds(t *testing.T) {
	t.Parallel()
	c, leader, follower := newTrialCluster(t)
	for name, test := range map[string]func(t *testing.T, leader, follower *site){
		"NothingLeaves": trialReachesNothing, "ExpiredView": trialLosesItsView, "DeletedBlobOfAVolume": trialLosesABlob,
		"FullDisk": trialFillsTheDisk, "ShortMemory": trialLacksMemory, "Statements": trialRunsAllStatements,
		"ConcurrentSessions": trialHasSessionsAtOnce, "Conformance": trialConforms,
	} {
		t.Run(name, func(t *testing.T) { test(t, leader, follower) })
	}
	if _, err := c.agent.Overlay(t.Context(), "shop", t.TempDir(), true); err == nil {
		t.Error("a node without the databases has opened an overlay")
	}
}

func trialReachesNothing(t *testing.T, leader, _ *site) {
	t.Helper()
	ctx, o := t.Context(), leader.trial(t, "mail")
	production, g := newAppGuest(t, "mail", leader), newAppGuest(t, "mail", o)
	if dialect, err := g.CheckDatabase(ctx, "pg", ""); err != nil || dialect != capability.Postgres {
		t.Errorf("the dialect is %q: %v", dialect, err)
	}
	wantStatus(t, errorOf(g.Request(ctx, "http", &capability.HTTPRequest{URL: "https://other.example.invalid"})),
		capability.PermissionDenied)
	wantStatus(t, errorOf(g.Request(ctx, "http", &capability.HTTPRequest{URL: "/path"})), capability.InvalidRequest)
	if addrs, err := g.Resolve(ctx, "localhost"); err != nil || !addrs[0].IsLoopback() {
		t.Errorf("localhost has the addresses %v: %v", addrs, err)
	}
	for range 2 {
		link, err := g.Link(ctx, "tcp", "mail.example.invalid:587")
		wantStatus(t, err, capability.OK)
		request := &capability.HTTPRequest{Method: "GET", URL: "https://me:secret@api.example.invalid/v1?key=secret#secret"}
		for _, err := range []error{
			errorOf(g.Request(ctx, "http", request)), errorOf(link.Dial()),
			errorOf(g.Resolve(ctx, "api.example.invalid")), errorOf(g.Lookup(ctx, "tcp", "mail.example.invalid")),
			errorOf(g.Records(ctx, net.DefaultResolver, "MX", "mail.example.invalid")),
			errorOf(g.Run(ctx, capability.Connection{CapabilityID: "pg"}, capability.Statement{Text: "SELECT 1"})),
			errorOf(g.Ask(ctx, "messaging", "orders", nil)),
		} {
			if wantStatus(t, err, capability.Unavailable); !strings.Contains(err.Error(), "reaches nothing outside") {
				t.Errorf("the error is %q", err)
			}
		}
		link.Close()
	}
	want := []string{
		"a request to api.example.invalid", "a connection to mail.example.invalid:587", "a lookup of api.example.invalid",
		"a lookup of mail.example.invalid", "provider pg", "a request to subject orders",
	}
	if got := o.TakeRefused(); !slices.Equal(got, want) || o.Doubt() != nil {
		t.Errorf("the overlay has refused %q, and has the doubt %v", got, o.Doubt())
	}

	wantStatus(t, errorOf(g.Subscribe(ctx, "messaging", "orders", false)), capability.OK)
	id, err := production.Subscribe(ctx, "messaging", "orders", false)
	wantStatus(t, err, capability.OK)
	wantStatus(t, g.Publish(ctx, "messaging", "orders", []byte("trial")), capability.OK)
	for range 20 {
		wantStatus(t, production.Publish(ctx, "messaging", "orders", []byte("real")), capability.OK)
		if _, m, err := production.Receive(ctx, id, time.Minute); err != nil || string(m.Data) != "real" {
			t.Fatalf("production has received %q: %v", m.Data, err)
		}
	}
}

func trialLosesItsView(t *testing.T, leader, _ *site) {
	t.Helper()
	production := newAppGuest(t, "busy", leader)
	production.must(t, 0, "CREATE TABLE t AS SELECT printf('%.8000000c', '-') AS v")
	o := leader.trial(t, "busy")
	for n := range 10 { // each further view keeps another copy of the row
		production.must(t, 0, fmt.Sprintf("UPDATE t SET v = printf('%%.8000000c', %d)", n))
		leader.trial(t, "busy")
	}
	_, err := newAppGuest(t, "busy", o).run(0, capability.Statement{Text: "SELECT length(v) FROM t"})
	wantDoubt(t, o, err, pages.ErrTooOld.Error())
}

func trialLosesABlob(t *testing.T, leader, follower *site) {
	t.Helper()
	ctx, o, volume := t.Context(), follower.trial(t, "files"), capability.VolumeOf("files")
	production, blobs := newAppGuest(t, "files", leader).Blobs("blob"), newAppGuest(t, "files", o).Blobs("blob")
	for _, key := range []string{"a", "b"} {
		blobtest.Put(t, production, volume, key, []byte("content"))
	}
	wantStatus(t, errorOf(blobs.Delete(ctx, volume, "a", "")), capability.OK)
	wantStatus(t, errorOf(blobs.Open(ctx, volume, "a")), capability.NotFound)
	wantStatus(t, errorOf(blobs.Open(ctx, "", "a")), capability.NotFound)
	wantStatus(t, o.Doubt(), capability.OK)
	wantStatus(t, errorOf(production.Delete(ctx, volume, "b", "")), capability.OK)
	wantDoubt(t, o, errorOf(blobs.Open(ctx, volume, "b")), "has deleted a file")
}

func trialFillsTheDisk(t *testing.T, _, follower *site) {
	t.Helper()
	follower.cfg.Spools.Room = func(int64) error { return errors.New("it is full") }
	defer func() { follower.cfg.Spools.Room = nil }()
	for _, fill := range []func(*appGuest) error{
		func(g *appGuest) error {
			return errorOf(g.Blobs("blob").Put(g.ctx, "", "large", bytes.NewReader(make([]byte, 20<<20)), capability.PutOptions{}))
		},
		func(g *appGuest) error {
			return errorOf(g.run(0, capability.Statement{Text: "INSERT INTO t VALUES (zeroblob(20e6))"}))
		},
	} {
		o := follower.trial(t, "large")
		g := newAppGuest(t, "large", o)
		g.must(t, 0, "CREATE TABLE t(v)")
		wantDoubt(t, o, fill(g), "it is full")
		if rows := g.must(t, 0, "SELECT count(*) FROM t"); rows != 0 {
			t.Errorf("the statement that has failed left %d rows", rows)
		}
	}
}

func trialLacksMemory(t *testing.T, leader, follower *site) {
	t.Helper()
	memory, group := ram.New(64<<20), follower.cfg.Databases
	open := func() (*overlay.Overlay, *appGuest) {
		o, err := overlay.Open(t.Context(), overlay.Config{
			App: "small", Dir: t.TempDir(), Real: leader, Limits: leader.databaseLimits, Databases: group, Memory: memory,
			Settings: func(capability.Call) (capability.Settings, error) { return capability.Settings{}, nil },
		})
		wantStatus(t, err, capability.OK)
		return o, newAppGuest(t, "small", o)
	}
	o, g := open()
	g.must(t, 0, "CREATE TABLE t(v)")
	wantStatus(t, errorOf(g.Set(g.ctx, "kv", "", "key", nil, capability.SetOptions{})), capability.OK)
	if usage := memory.Usage(); len(usage) != 1 || usage["small (trial)"][ram.Databases] == 0 {
		t.Errorf("the memory is charged to %v", usage)
	}
	g.Close()
	o.Close()
	if usage := memory.Usage(); len(usage) != 0 {
		t.Errorf("a closed overlay holds %v", usage)
	}

	production := memory.Open(ram.Use{App: "small", For: ram.Guests, End: func(error) { t.Error("production was ended") }})
	defer production.Close()
	production.Add(64 << 20)
	for _, call := range []func(*appGuest) error{
		func(g *appGuest) error { return errorOf(g.run(0, capability.Statement{Text: "SELECT 1"})) },
		func(g *appGuest) error {
			return errorOf(g.Set(g.ctx, "kv", "", "key", make([]byte, capability.MaxValue), capability.SetOptions{}))
		},
	} {
		o, g := open()
		wantDoubt(t, o, call(g), "memory")
		g.Close()
		o.Close()
	}
}

func trialRunsAllStatements(t *testing.T, _, follower *site) {
	t.Helper()
	follower.cfg.VolumeRoom = func() (forRows, forBlobs int64) { return 7, 8 }
	o := follower.trial(t, "all")
	g := newAppGuest(t, "all", o)
	const tooLarge = "CREATE TABLE t AS SELECT zeroblob(18e6) FROM (VALUES (1), (2), (3), (4), (5), (6))"
	if _, err := g.run(0, capability.Statement{Text: tooLarge}); err == nil || !strings.Contains(err.Error(), "quota of 100 MiB") {
		t.Errorf("a statement beyond the quota returned %v", err)
	}
	grant := &pb.Grant{CapabilityId: "sql", ProviderType: "sql", Permissions: []string{"sql:read", "sql:write", "sql:database:*"}}
	keeper := capability.NewSession(capability.Caller{Name: capability.Operator}, []*pb.Grant{grant}, o, quiet{})
	defer keeper.Close()
	volume := capability.Connection{CapabilityID: "sql", Database: capability.VolumeOf("all")}
	wantStatus(t, errorOf(keeper.Run(g.ctx, volume, capability.Statement{Text: tooLarge})), capability.OK)
	r, err := keeper.Run(g.ctx, volume, capability.AskVolumeRoom.With())
	if room := slices.Collect(r.Rows.All()); len(room) != 2 || room[0].Int != 7 || room[1].Int != 8 {
		t.Errorf("the volume has the room %v: %v", room, err)
	}

	r, err = g.run(0, capability.Statement{
		Text: "SELECT answer(), zeroblob(1e6) FROM (VALUES (1), (2), (3), (4))", InParts: true,
		Functions: capability.Functions{
			Declared: `"answer" 0 true`,
			Call: func(context.Context, capability.Values) (capability.Values, error) {
				return capability.Values{}.Append(capability.Value{Kind: capability.Integer, Int: 42}), nil
			},
		},
	})
	if first, _, _ := r.Rows.Next(); first.Int != 42 || r.Rest == nil {
		t.Fatalf("a large result begins with %d, and has the rest %v: %v", first.Int, r.Rest, err)
	}
	r.Rest.Clear()
	wantStatus(t, o.Doubt(), capability.OK)
}

func trialHasSessionsAtOnce(t *testing.T, _, follower *site) {
	t.Helper()
	o := follower.trial(t, "crowd")
	first := newAppGuest(t, "crowd", o)
	first.must(t, 0, "CREATE TABLE t AS SELECT 0 AS n")
	first.must(t, 0, "BEGIN; SELECT n FROM t")
	var sessions sync.WaitGroup
	for n := range 4 {
		g, key := newAppGuest(t, "crowd", o), strings.Repeat("k", n+1)
		g.states[0] = capability.SQLState{}
		sessions.Go(func() {
			for round := range 25 {
				content := blobtest.Content(uint64(25*n+round), 200_000)
				if err := errors.Join(
					errorOf(g.run(0, capability.Statement{Text: "UPDATE t SET n = n + 1"})),
					errorOf(g.Increment(g.ctx, "kv", "", "n", 1)),
					errorOf(g.Blobs("blob").Put(g.ctx, "", key, bytes.NewReader(content), capability.PutOptions{})),
				); err != nil {
					t.Error(err)
				}
			}
		})
	}
	sessions.Wait()
	for n := range 4 {
		blobtest.Want(t, first.Blobs("blob"), "", strings.Repeat("k", n+1), blobtest.Content(uint64(25*n+24), 200_000))
	}
	seen, now := first.must(t, 0, "SELECT n FROM t"), first.must(t, 1, "SELECT n FROM t")
	if sum, err := first.Increment(first.ctx, "kv", "", "n", 0); seen != 0 || now != 100 || sum != 100 {
		t.Errorf("the open transaction reads %d, a new one %d, and the key is %d: %v", seen, now, sum, err)
	}
}

func trialConforms(t *testing.T, leader, _ *site) {
	t.Helper()
	blobtest.Run(t, newAppGuest(t, "suite", leader.trial(t, "suite")).Blobs("blob"))
	var mu sync.Mutex // guards overlays
	overlays := map[string]*overlay.Overlay{}
	kvtest.Run(t, func(t *testing.T, providerID string) capability.KV {
		t.Helper()
		mu.Lock()
		defer mu.Unlock()
		if overlays[providerID] == nil {
			overlays[providerID] = leader.trial(t, "suite")
		}
		call := capability.Call{Caller: &capability.Caller{Name: "suite"}, Grant: &pb.Grant{CapabilityId: "kv", ProviderType: "kv"}}
		keys, err := capability.Find[capability.KV](overlays[providerID], call)
		wantStatus(t, err, capability.OK)
		return keys
	})
}
