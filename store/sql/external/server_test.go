//go:build all

package external

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/freeport"
	"github.com/wasmatrix/wasmatrix/internal/share"
	"github.com/wasmatrix/wasmatrix/internal/sqlserver"
)

func TestNamesAreDatabasesOfTheServer(t *testing.T) {
	onBoth(t, func(r rig) {
		r.Admin("DROP DATABASE IF EXISTS other")
		r.CreateDatabase("other")
		current := r.pick("SELECT current_database()", "SELECT DATABASE()")
		named, unnamed := r.provider(capability.ConfigMaxConnections, "1"), r.open(r.URL(""))
		for _, test := range []struct {
			s    *Server
			own  bool
			want string
		}{{named, true, "'shop'"}, {named, false, "'other'"}, {named, true, "'shop'"}, {unnamed, true, "'other'"}} {
			if err := test.s.Check(r.Context()); err != nil {
				r.Error(err)
			}
			g := guest{SQLConn: test.s.Connect("other", test.own), r: r}
			g.gets(test.want, current)
			g.Close()
		}
		if n := len(named.pool.idle); n != 1 {
			r.Errorf("a pool of 1 has %d links", n)
		}
		r.guest(unnamed).fails(capability.Unavailable, "guest", "SELECT 1")
	})
}

func TestOptionsReachPostgres(t *testing.T) {
	r := newRig(t, capability.Postgres)
	s := r.open("postgresql://app:"+sqlserver.Password+"@"+freeport.Addr(t)+","+r.Addr+"/shop?sslmode=require&channel_binding=require"+
		"&target_session_attrs=read-write&application_name=a&schema=b&options=-c%20statement_timeout%3D1h",
		capability.ConfigMaxConnections, "1")
	for range 2 { // also after a reset
		g := r.guest(s)
		g.gets("'a' 'b' '1h'",
			"SELECT current_setting('application_name'), current_setting('search_path'), current_setting('statement_timeout')")
		g.Close()
	}
}

func TestTLSFollowsTheURL(t *testing.T) {
	onBoth(t, func(r rig) {
		stranger := sharedServers[capability.Dialect(r.pick("mysql", "postgres"))]().CA
		encrypted := r.pick("SELECT ssl::int FROM pg_stat_ssl WHERE pid = pg_backend_pid()",
			"SELECT variable_value <> '' FROM information_schema.session_status WHERE variable_name = 'Ssl_version'")
		for _, test := range []struct{ host, query, ca, want, fails string }{
			{want: "1"},
			{query: "sslmode=disable", want: "0"},
			{query: "sslmode=require", want: "1"},
			{query: "tls=true", fails: "--set ca=@FILE"},
			{ca: r.CA, want: "1"},
			{ca: stranger, fails: "certificate"},
			{query: "sslmode=require", ca: stranger, fails: "certificate"},
			{host: "localhost", query: "sslmode=verify-ca", ca: r.CA, want: "1"},
			{host: "localhost", query: "sslmode=verify-full", ca: r.CA, fails: "localhost"},
		} {
			url := r.URL(sqlserver.Database) + "?" + test.query
			if test.host != "" {
				url = strings.Replace(url, "127.0.0.1", test.host, 1)
			}
			var settings []string
			if test.ca != "" {
				settings = []string{capability.ConfigCA, test.ca}
			}
			s := r.open(url, settings...)
			if g := r.guest(s); test.fails != "" {
				g.fails(capability.Unavailable, test.fails, encrypted)
			} else {
				g.gets(test.want, encrypted)
			}
			s.Close()
		}
	})
}

func TestFailuresToConnectSayWhatToDoWithoutThePassword(t *testing.T) {
	onBoth(t, func(r rig) {
		for url, want := range map[string]string{
			strings.Replace(r.URL("shop"), "@", "-wrong@", 1):           "correct the user or password",
			strings.Replace(r.URL("shop"), r.Addr, freeport.Addr(r), 1): "refused",
			r.URL("missing"): "missing",
		} {
			s := r.open(url)
			r.guest(s).fails(capability.Unavailable, want, "SELECT 1")
			r.isError(s.Check(r.Context()), capability.Unavailable, want, "the check")
		}
	})
}

func TestAFullPoolSaysSo(t *testing.T) {
	onBoth(t, func(r rig) {
		s := r.provider(capability.ConfigMaxConnections, "1")
		first, second := r.guest(s), r.guest(s)
		first.must("SELECT 1")
		patient := s.timeout
		s.timeout /= 1000
		second.fails(capability.Exhausted, "all 1 connections", "SELECT 1")
		if err := s.Check(r.Context()); err != nil {
			r.Error(err)
		}
		s.timeout = patient
		waiting := second.begin(r.Context(), "SELECT 1")
		first.Close()
		if err := waiting(); err != nil {
			r.Error(err)
		}
	})
}

func TestManyGuestsShareFewLinks(t *testing.T) {
	onBoth(t, func(r rig) {
		s := r.provider(capability.ConfigMaxConnections, "3")
		var guests sync.WaitGroup
		var ids sync.Map
		for n := range 60 {
			guests.Go(func() {
				g := r.guest(s)
				defer g.Close()
				g.must("BEGIN")
				g.must("INSERT INTO t (v) VALUES (?)", fmt.Sprint(n))
				ids.Store(g.id(), true)
				if n%2 == 0 {
					g.must("COMMIT")
				}
			})
		}
		guests.Wait()
		r.guest(s).gets("30", "SELECT count(*) FROM t")
		links := 0
		for range ids.Range {
			links++
		}
		if links > 3 {
			r.Errorf("they have used %d links", links)
		}
	})
}

func TestConflictsCanBeTriedAgain(t *testing.T) {
	onBoth(t, func(r rig) {
		s := r.provider()
		a, b := r.guest(s), r.guest(s)
		a.must("INSERT INTO t VALUES (1, ''), (2, '')")
		for n, g := range []guest{a, b} {
			g.must("BEGIN")
			g.must("UPDATE t SET v = 'x' WHERE id = ?", n+1)
		}
		var both sync.WaitGroup
		var errs [2]error
		for n, g := range []guest{a, b} {
			both.Go(func() {
				var result capability.Result
				// MySQL ends the victim's transaction, and PostgreSQL waits for its ROLLBACK.
				result, errs[n] = g.run("UPDATE t SET v = 'y' WHERE id = ?", 2-n)
				if result.InTransaction != (errs[n] == nil || r.Scheme == "postgres") {
					r.Errorf("in a transaction: %t, after %v", result.InTransaction, errs[n])
				}
			})
		}
		both.Wait()
		if errs[0] == nil {
			errs[0] = errs[1]
		}
		r.isError(errs[0], capability.Conflict, "eadlock", "a deadlock")
	})
}

// PostgreSQL answers such a COMMIT without an error.
func TestACommitThatRollsBackFails(t *testing.T) {
	r := newRig(t, capability.Postgres)
	g := r.guest(r.provider())
	g.must("BEGIN")
	g.must(write)
	g.fails(capability.InvalidRequest, "zero", "SELECT 1/0")
	if g.fails(capability.InvalidRequest, "rolled back", "COMMIT").InTransaction {
		t.Error("the transaction goes on")
	}
}

func TestAppThatKeepsItsLinksLeavesTheRestToOthers(t *testing.T) {
	r := newRig(t, capability.Postgres)
	s := r.provider(capability.ConfigMaxConnections, "3", capability.ConfigAppConnections, "2")
	keep := func(app string, within time.Duration) error {
		ctx, cancel := context.WithTimeout(share.WithApp(t.Context(), app), within)
		defer cancel()
		g := r.guest(s)
		_, err := g.Run(ctx, g.statement("SELECT 1"))
		return err
	}
	for range 2 {
		if err := keep("feed", time.Minute); err != nil {
			t.Fatal(err)
		}
	}
	r.isError(keep("feed", time.Millisecond), capability.Exhausted, "feed has used its 2 connections", "a third link")
	if err := keep("shop", time.Minute); err != nil {
		t.Error(err)
	}
}
