//go:build all

package external

import (
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/relay"
	"github.com/wasmatrix/wasmatrix/internal/sqlserver"
)

// setReadOnly makes the running server refuse writes, or take them again.
func (r rig) setReadOnly(on bool) {
	r.Helper()
	value := map[bool]string{true: "on", false: "off"}[on]
	if r.Scheme == "mysql" {
		r.Admin("SET GLOBAL read_only = " + value)
		return
	}
	r.Admin("ALTER SYSTEM SET default_transaction_read_only = " + value)
	r.Admin("SELECT pg_reload_conf()")
	r.until("the setting holds", func() bool { return r.Admin("SHOW default_transaction_read_only") == value })
}

func (r rig) at(hosts string) string {
	return strings.Replace(r.URL(sqlserver.Database), r.Addr, hosts, 1)
}

func (r rig) isHealthy(s *Server) {
	r.Helper()
	if err := s.Check(r.Context()); err != nil {
		r.Error(err)
	}
}

// Links stayed with the old primary for as long as they answered a ping.
func TestLinksFollowASwitchover(t *testing.T) {
	onBoth(t, func(r rig) {
		var next *sqlserver.Server
		if r.Scheme == "postgres" {
			next = r.Standby(r)
			next.Admin("SELECT pg_promote()")
		} else {
			next = sqlserver.MariaDB(r)
			next.Admin("CREATE TABLE shop.t (v text)")
		}
		name := relay.New(r, r.Addr)
		pooled, held := r.open(r.at(name.Addr)), r.open(r.at(name.Addr))
		r.once(pooled, write)
		g, inTransaction := r.guest(held), r.guest(held)
		g.must(write)
		inTransaction.must(write)

		// A guest's own read-only transaction is no switchover.
		id := g.id()
		g.must("START TRANSACTION READ ONLY")
		g.fails(capability.InvalidRequest, "", write)
		g.must("ROLLBACK")
		if r.isHealthy(held); g.id() != id {
			r.Error("the guest has lost its connection")
		}

		r.setReadOnly(true)
		defer r.setReadOnly(false)
		r.isError(pooled.Check(r.Context()), capability.Unavailable, "is read-only", "the check")
		r.once(pooled, "SELECT * FROM t")
		g.fails(capability.Unavailable, "is read-only", write)
		g.gets("3", "SELECT count(*) FROM t")

		name.Redirect(next.Addr)
		r.isHealthy(pooled)
		r.once(pooled, write)
		g.fails(capability.Unavailable, "goes to the primary", write)
		g.must(write)
		inTransaction.must("BEGIN")
		if r.Scheme == "postgres" {
			inTransaction.fails(capability.InvalidRequest, "read-only", write)
			inTransaction.must("ROLLBACK")
		}
		inTransaction.fails(capability.Unavailable, "goes to the primary", write)
		inTransaction.must(write)
		g.gets("3", "SELECT count(*) FROM t")
		r.isHealthy(held)
	})
}

func TestWritersFindThePrimaryAmongSeveralHosts(t *testing.T) {
	r := newRig(t, capability.Postgres)
	standby := r.Standby(t)
	both, isStandby := r.at(standby.Addr+","+r.Addr), "SELECT pg_is_in_recovery()"
	s := r.open(both)
	r.isHealthy(s)
	reader := r.reader(s)
	reader.gets("true", isStandby)
	reader.Close()
	r.once(s, write)

	chosen := r.open(both + "?target_session_attrs=standby")
	r.guest(chosen).fails(capability.InvalidRequest, "read-only", write)
	r.isHealthy(chosen)

	strict := r.open(both + "?target_session_attrs=read-write")
	r.once(strict, write)
	r.setReadOnly(true)
	defer r.setReadOnly(false)
	for _, s := range []*Server{s, strict} {
		r.isError(s.Check(t.Context()), capability.Unavailable, "read", "the check")
	}
	standby.Admin("SELECT pg_promote()")
	for _, s := range []*Server{s, strict} {
		r.isHealthy(s)
		r.once(s, write)
	}
}

func TestAProviderForAReplicaIsHealthyAndKeepsItsLinks(t *testing.T) {
	onBoth(t, func(r rig) {
		r.setReadOnly(true)
		defer r.setReadOnly(false)
		s, ids := r.provider(), map[string]bool{}
		for _, g := range []guest{r.guest(s), r.reader(s), r.guest(s)} {
			ids[g.id()] = true
			g.Close()
			r.isHealthy(s)
		}
		g := r.guest(s)
		g.fails(capability.InvalidRequest, "is read-only", write)
		if ids[g.id()] = true; len(ids) != 1 {
			r.Errorf("the links are %v", ids)
		}
		r.isError(s.Check(r.Context()), capability.Unavailable, "guests write to it", "the check")
		r.setReadOnly(false)
		r.isHealthy(s)
	})
}
