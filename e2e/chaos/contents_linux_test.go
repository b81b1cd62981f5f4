//go:build all

package chaos

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wasmatrix/wasmatrix/backup/store/storetest"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// Two faults overlap while S3 is slow or away, and the disks have no room for a cache. Every third
// round also begins a move back to the disks, and the next round calls it off.
//
//test:storm
//test:large
func TestStormOfContentsInS3(t *testing.T) {
	if *rounds == 0 {
		t.Skip("needs -chaos.rounds")
	}
	process, err := filepath.Abs(filepath.Join("..", "testdata", "process"))
	if err != nil {
		t.Fatal(err)
	}
	const address = "127.0.0.1:9000" // on each host
	s3, fill := startSlowS3(t), sharedDisk(t)
	prepare := func(round int, nodes []*rig.Node) {
		if round == 1 {
			s3.serveAt(t, address, nodes)
		}
		to := s3.url("http://" + address)
		if fill(); round%3 == 0 {
			to = "disks"
		}
		rig.Wait(t, "the move", 2*time.Minute, func() error { return nodes[0].TryJSON(new(any), "blob", "move", "--detach", to) })
	}
	harms := slices.Concat([]Harm{{Kind: Wipe}, {Kind: Wipe}, {Kind: Delete, Target: AllKeys}},
		Harms([]Kind{Flip, Delete}, true, BlobFiles), Harms([]Kind{Truncate}, false, BlobFiles, KeysLog))
	storm(t, Storm{
		Shape:   Shape{Nodes: 3, Rounds: *rounds, Strike: 10 * time.Second, Faults: Outages, Harms: harms},
		Process: process, BeforeRound: prepare, DuringFaults: s3.keepFailing,
		Clients: 1, Customers: 1, CommandTimeout: 5 * time.Second, Aftermath: time.Second,
		FormsWithin: 2 * time.Minute, SettlesWithin: 2 * time.Minute, Watch: 2 * pulseEvery,
	})
}

// The album's disks have no room for a cache either.
//
//test:storm
//test:large
func TestStormOfMomentsInS3(t *testing.T) {
	if *rounds == 0 {
		t.Skip("needs -chaos.rounds")
	}
	s3, a := startSlowS3(t), startAlbum(t)
	a.do("blob", "move", s3.url(s3.Storage.GetEndpoint()))
	a.play()
}

// slowS3 is a server for contents. The test fails unless some were read from it.
type slowS3 struct {
	*storetest.Server

	reads atomic.Int64
}

func startSlowS3(t *testing.T) *slowS3 {
	t.Helper()
	s := &slowS3{Server: storetest.Start(t)}
	s.Break(s.delay(30 * time.Millisecond))
	t.Cleanup(func() {
		t.Logf("%d of %d requests to S3 have read contents", s.reads.Load(), s.Requests.Load())
		if s.reads.Load() == 0 && !t.Skipped() {
			t.Error("the storm has not needed S3")
		}
	})
	return s
}

func (s *slowS3) url(endpoint string) string {
	return "s3://key-id:very-secret@" + s.Storage.GetUrl()[len("s3://"):] + "?region=us-east-1&endpoint=" + endpoint
}

func (s *slowS3) delay(most time.Duration) storetest.Fault {
	return func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if <-time.After(rand.N(most)); r.Method == http.MethodGet && len(filepath.Base(r.URL.Path)) >= 64 {
			s.reads.Add(1)
		}
		server.ServeHTTP(w, r)
	}
}

func (s *slowS3) serveAt(t *testing.T, address string, nodes []*rig.Node) {
	t.Helper()
	to, err := url.Parse(s.Storage.GetEndpoint())
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(to)
	proxy.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }
	server := &http.Server{Handler: proxy}
	t.Cleanup(func() { _ = server.Close() })
	for _, n := range nodes {
		l, err := n.Listen(address)
		if err != nil {
			t.Fatal(err)
		}
		go func() { _ = server.Serve(l) }() // until it is closed
	}
}

// keepFailing changes among faults until ctx ends.
func (s *slowS3) keepFailing(ctx context.Context, random *rand.Rand) {
	usual := s.delay(30 * time.Millisecond)
	defer s.Break(usual)
	loseAnswer := func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		server.ServeHTTP(httptest.NewRecorder(), r)
		storetest.HangUp(w, r, server)
	}
	faults := []storetest.Fault{usual, usual, s.delay(3 * time.Second), loseAnswer, storetest.HangUp, storetest.Hang, storetest.Full}
	for waitUntil(ctx, time.Now().Add(time.Duration(random.Int64N(int64(5*time.Second))))) == nil {
		s.Break(faults[random.IntN(len(faults))])
	}
}

// sharedDisk puts the files of a storm on a small disk. fill takes the room that caches would get,
// which is what exceeds three tenths.
func sharedDisk(t *testing.T) (fill func()) {
	t.Helper()
	const size = 3 << 30
	dir, err := os.MkdirTemp("", "wm") //nolint:usetesting // kept with the files of the storm
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if !t.Failed() && !*keep {
			_ = os.RemoveAll(dir)
		}
	})
	disk, err := rig.NewVolume(t, filepath.Join(dir, "disk"), size)
	if err != nil {
		t.Skip(err)
	}
	other, err := os.Create(filepath.Join(disk.Path(), "other"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = other.Close(), os.Remove(other.Name()) })
	t.Setenv("TMPDIR", disk.Path())
	return func() {
		var now unix.Statfs_t
		if err := errors.Join(other.Truncate(0), unix.Statfs(disk.Path(), &now)); err != nil {
			t.Fatal(err)
		}
		if err := unix.Fallocate(int(other.Fd()), 0, 0, int64(now.Bavail)*now.Bsize-size*29/100); err != nil {
			t.Fatal(err)
		}
	}
}
