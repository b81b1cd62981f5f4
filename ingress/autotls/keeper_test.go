package autotls

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestCertificatesSurviveRestartsAndDamage(t *testing.T) {
	t.Parallel()
	long := strings.Repeat(strings.Repeat("a", 60)+".", 4) + "abcd.test" // longer than a file name may be
	w := newWorld(t, sites{hosts: []string{site, long}})
	_, stop := w.issue()
	w.held(site, nil)
	want := w.held(long, nil)
	stop()
	for name, text := range map[string]string{site + ".pem": site + "\n-----BEGIN", site + ".pem.123": "left by a crash"} {
		if err := os.WriteFile(filepath.Join(w.cfg.Dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var err error
	if w.keeper, err = NewKeeper(w.cfg); err != nil {
		t.Fatal(err)
	}
	w.keeper.set(t.Context(), &pb.SetCertificatesRequest{List: &pb.HostCertificates{}}) // an issuer that has lost its keys
	if got := w.held(long, nil); got.fingerprint != want.fingerprint || len(w.keeper.pairs) != 1 {
		t.Errorf("after the restart, the node has %v", w.keeper.pairs)
	}
	w.issue()
	w.held(site, nil)
	if files, err := os.ReadDir(w.cfg.Dir); len(files) != 2 {
		t.Errorf("the files are %v: %v", files, err)
	}
}

func TestMissingIssuerIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, err := NewKeeper(Config{Dir: t.TempDir(), Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		if got := k.Describe(site)[0]; got.GetState() != statePending {
			t.Errorf("at first: %v", got)
		}
		time.Sleep(silence)
		if got := k.Describe(site)[0]; got.GetReason() != reasonCluster {
			t.Errorf("later: %v", got)
		}
	})
}

func TestFloodOfNamesIsBoundedAndSparesListedOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked atomic.Int64
		d := newDemands([]string{site}, func(_ context.Context, name string) error {
			if asked.Add(1); name != site {
				return errDenied
			}
			return nil
		})
		go d.run(t.Context())
		const seconds = 20
		for n := range seconds * 500 {
			d.add(fmt.Sprintf("x%d.example.test", n))
			time.Sleep(2 * time.Millisecond)
		}
		if asked.Load() > 10*seconds || len(d.recent) > mostDemands {
			t.Errorf("%d questions were asked, and %d are kept", asked.Load(), len(d.recent))
		}
		if wish := d.add(site); wish == nil || !wish.granted(t.Context()) || d.add(site) != wish {
			t.Error("a listed name is not asked for exactly once")
		}
	})
}
