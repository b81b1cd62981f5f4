package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/clock/clocktest"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"

	"pgregory.net/rapid"

	"github.com/wasmatrix/wasmatrix/backup/store/storetest"
)

func TestBackupHasEachState(t *testing.T) {
	c := newWorld(t)
	c.commit(interval, interval, interval, interval)
	c.isCurrent()
	// The next increment has the last commits before the time. These here are images, which have no
	// time.
	if between := start.Add(2*interval + time.Second); !c.has(between, "2 3").At.Equal(between) {
		t.Error("the result has another time")
	}
	c.isUnreadable(start, "reaches back only to 2027-01-01T12:00:04Z")
}

func TestIdleClusterOnlyChecksOnceAnHour(t *testing.T) {
	c := newWorld(t)
	c.commit(interval)
	same := c.unchanged()
	before := c.server.Requests.Load()
	for range day / interval {
		c.must(c.round(interval))
	}
	if n := c.server.Requests.Load() - before; n < 24 || n > 24*10+2 {
		t.Errorf("an idle day has taken %d requests", n)
	}
	same()
}

func TestBackupCatchesUpWhenTheStorageReturns(t *testing.T) {
	for want, fault := range map[string]storetest.Fault{
		"check the credentials": storetest.Refuse, "QuotaExceeded": storetest.Full, "no answer from": storetest.HangUp,
	} {
		t.Run(want, func(t *testing.T) {
			c := newWorld(t)
			c.commit(interval, interval)
			c.server.Break(fault)
			c.fails(want)
			c.fails(want)
			c.server.Mend()
			c.has(time.Time{}, "2 2")
			c.commit(interval)
			if c.isCurrent(); len(c.streams(baseDir)) != 1 {
				t.Error("all data was sent again")
			}
		})
	}
}

func TestStorageThatFillsUpInAnEntryKeepsNoLeftovers(t *testing.T) {
	c := newWorld(t)
	c.commit(interval)
	c.server.Break(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if strings.HasSuffix(r.URL.Path, ".000001") {
			server.ServeHTTP(w, r)
		} else {
			storetest.Full(w, r, server)
		}
	})
	c.ballast = partBytes
	c.fails("QuotaExceeded")
	c.fails("QuotaExceeded")
	if n := len(c.streams(logDir)); n != 1 {
		t.Errorf("%d unfinished entries take up room, want only the last", n)
	}
	c.has(time.Time{}, "1 1")
	c.server.Mend()
	c.commit(interval)
	c.isCurrent()
}

func TestSlowBaseDelaysNoIncrement(t *testing.T) {
	c := newWorld(t)
	c.commit(interval)
	arrived := make(chan struct{})
	c.server.Break(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/"+baseDir+"/") {
			close(arrived)
			storetest.Hang(w, r, server)
		}
		server.ServeHTTP(w, r)
	})
	for _, after := range []time.Duration{day, interval, interval} {
		c.commits, *c.clock = c.commits+1, c.now().Add(after)
		c.must(c.w.catchUp(t.Context()))
		<-arrived
	}
	c.isCurrent()
	c.w.interrupt()
}

func TestHangingStorageEndsWithTheLeadership(t *testing.T) {
	c := newWorld(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	c.server.Break(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		cancel()
		storetest.Hang(w, r, server)
	})
	if err := c.w.catchUp(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("the round ended with %v", err)
	}
}

func TestLostAnswersAndLateWritesDoNoHarm(t *testing.T) {
	c := newWorld(t)
	c.commit(interval)
	c.server.Break(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if r.Method == http.MethodPut {
			server.ServeHTTP(httptest.NewRecorder(), r)
		}
		storetest.Full(w, r, server)
	})
	c.fails("QuotaExceeded")
	c.server.Mend()
	c.commit(interval)
	c.isCurrent()

	c.commit(interval)
	late := c.streams(logDir)[2].names()[0]
	content := c.get(late)
	c.replace(late, nil) // it is still on its way when the next leader begins
	c.w = c.leader(2)
	c.commit(interval)
	c.replace(late, content)
	c.isCurrent()
	c.w = c.leader(3)
	c.commit(interval)
	if c.isCurrent(); len(c.streams(baseDir)) != 1 {
		t.Error("a new leader has sent all data again")
	}
}

func TestDamagedIncrementIsNamedWithTheLastGoodTime(t *testing.T) {
	c := newWorld(t)
	c.commit(interval, interval, interval, interval)
	log := c.streams(logDir)
	name := log[1].names()[0]
	good := c.get(name)
	header := bytes.Clone(good)
	header[len("age-encryption.org/v1\n-> X25519 ")+50] ^= 1
	for _, spoiled := range []struct {
		want    string
		content []byte
	}{
		{"cut off", good[:len(good)-1]}, {"damaged", []byte{}}, {"damaged", header},
		{"another name", c.get(log[0].names()[0])}, {"is missing", nil},
	} {
		c.replace(name, spoiled.content)
		advice := regexp.MustCompile(`choose the time (\S+),`).FindStringSubmatch(c.isUnreadable(time.Time{}, spoiled.want))
		if advice == nil {
			t.Fatal("the error has no time")
		}
		at, err := time.Parse(time.RFC3339, advice[1])
		c.must(err)
		c.has(at, "2 2")
	}
	c.must(c.round(tidyEvery)) // finds the hole
	c.must(c.round(interval))
	c.isCurrent()
}

func TestEarlierBaseMakesUpForADamagedOne(t *testing.T) {
	c := newWorld(t)
	c.commit(interval, day, interval)
	bases := c.streams(baseDir)
	c.flip(bases[1].names()[0])
	c.replace(aboutName, []byte("{"))
	if damage := c.isCurrent().Damage; len(damage) != 1 || !strings.Contains(damage[0].Error(), bases[1].id) {
		t.Errorf("the damage is %v", damage)
	}
	c.flip(bases[0].names()[0])
	c.isUnreadable(time.Time{}, "it has nothing earlier")
}

func TestBadModulesAndDatabasesDontStopTheRest(t *testing.T) {
	c := newWorld(t)
	c.rotten = "blog"
	for range 100 {
		c.fails("database sql/blog left out: it is rotten")
	}
	if c.reads > 10 {
		t.Errorf("the database was sent %d times", c.reads)
	}
	c.has(time.Time{}, "100 100 without database sql/blog")
	c.rotten = ""
	c.commit(choreAgain)
	c.isCurrent()

	c.flip(c.streams(moduleDir)[0].names()[0])
	c.has(time.Time{}, "101 101 without module "+hashOf(c.module))
	c.module = "rotten"
	c.fails("left out: its content has another hash")
	c.has(time.Time{}, "102 102 without module "+hashOf(c.module))
}

// The reader stopped at the first increment after the time, even if that had no databases.
func TestCommitsAreFoundAfterIncrementsWithoutDatabases(t *testing.T) {
	c := newWorld(t)
	c.commit(interval)
	c.behind = errors.New("there is an election")
	for range 3 {
		c.fails("databases left out: there is an election")
	}
	if at := c.has(time.Time{}, "4 1").At; !at.Equal(start.Add(interval)) {
		t.Errorf("the state is said to be that of %s", at)
	}
	c.behind = nil
	c.must(c.round(interval))
	c.has(start.Add(interval+time.Second), "1 4")
}

func TestDirectoryThatIsGoneIsNoGoodBackup(t *testing.T) {
	c := newWorld(t)
	c.commit(interval)
	c.replace(aboutName, nil)
	c.replace(tokenName, nil)
	c.fails("is gone")
	c.fails("run `wasmatrix backup start` again")
}

func TestOldEntriesAndModulesAreThinned(t *testing.T) {
	c := newWorld(t)
	for n := range 45 {
		c.module = fmt.Sprint("release ", n/5)
		c.commit(day)
		c.must(c.round(interval))
	}
	c.isCurrent()
	bases, log, modules := len(c.streams(baseDir)), len(c.streams(logDir)), len(c.streams(moduleDir))
	if bases != 30 || log != 7 || modules > 7 {
		t.Errorf("%d bases, %d increments and %d modules are left", bases, log, modules)
	}
	c.has(c.now().Add(-29*day), "16 16")
	c.must(c.round(400 * day))
	if c.isCurrent(); len(c.streams(baseDir)) != keepBases {
		t.Errorf("%d bases are left after an idle year", len(c.streams(baseDir)))
	}
}

func TestThinningKeepsTheLastGoodBasesAndTheLastWeek(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var bases, good []*entry
		now, hours := start, rapid.IntRange(1, 24*12)
		for n := range uint64(rapid.IntRange(0, 20).Draw(t, "bases")) {
			b := &entry{stream: &stream{sound: rapid.Bool().Draw(t, "sound")}, number: 10 * n, ended: now.UnixNano()}
			if b.lacks = rapid.Uint64Max(1).Draw(t, "lacks"); b.sound && b.lacks == 0 {
				good = append(good, b)
			}
			bases, now = append(bases, b), now.Add(time.Duration(hours.Draw(t, "hours"))*time.Hour)
		}
		old, keepFrom := thin(bases, now)
		for n, b := range good {
			needed := n >= len(good)-keepBases || now.Sub(time.Unix(0, good[n+1].ended)) < keepAll
			if needed && (slices.Contains(old, b) || keepFrom > b.number+1) {
				t.Fatalf("good base %d of %d, or one of its increments, is deleted", n+1, len(good))
			}
		}
		if len(good) == 0 && (old != nil || keepFrom > 0) {
			t.Fatal("entries are deleted, although no base is good")
		}
	})
}

// hasty is databases whose leader has a clock that is ahead.
type hasty struct{ *world }

func (h hasty) Changes(
	ctx context.Context, after replica.Mark, lacked []history.Key, add func([]byte) error,
) (replica.Mark, replica.Lacking, error) {
	log := history.Open(history.Config{Dir: h.TempDir(), Log: h.w.cfg.Log}, after.Index, start)
	log.Append(&pb.DatabaseChange{
		Index: h.commits, Time: start.Add(day).UnixNano(), ProviderId: "sql", Name: "shop", Commit: &pb.ChangeCommit{},
	})
	packer := history.Packer{Add: add}
	h.must(errors.Join(packer.Changes(ctx, log, history.Range{After: after.Index, Last: h.commits}), packer.Flush()))
	return h.world.Changes(ctx, after, lacked, add)
}

// The database stayed as it was before that commit, for all times up to the wrong one.
func TestCommitWithAWrongTimeDoesNotHideLaterOnes(t *testing.T) {
	c := newWorld(t)
	c.commit(interval)
	c.w.cfg.Databases = func() Databases { return hasty{c} }
	c.commit(interval)
	c.w.cfg.Databases = func() Databases { return c }
	c.commit(interval)
	c.has(c.now().Add(time.Second), "3 3")
}

func TestClockThatOthersContradictDeletesNoBase(t *testing.T) {
	c := newWorld(t)
	for range keepBases + 2 {
		c.commit(day)
		c.must(c.round(interval))
	}
	bases := len(c.streams(baseDir))
	c.w.cfg.Clock = clocktest.Ahead(time.Since(c.now()))
	c.must(c.round(400 * day))
	if left := len(c.streams(baseDir)); left < bases {
		t.Errorf("%d of %d bases are left", left, bases)
	}
}
