package capability

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"testing"
)

func TestStatementsThatEndATransaction(t *testing.T) {
	for text, want := range map[string]string{
		"commit": "COMMIT", "\uFEFF /* a */ -- b\r\n ;End;": "COMMIT",
		"Rollback Transaction": "ROLLBACK", "ROLLBACK; SELECT 1": "ROLLBACK",
		"ROLLBACK TO s": "", "rollback work /**/ to savepoint s": "", "-- COMMIT": "", "/* COMMIT": "", "COMMITTED": "", "": "",
	} {
		if got := ending(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestTextsThatMayCommitTheirTransaction(t *testing.T) {
	for _, test := range []struct {
		dialect Dialect
		may     []string
		cannot  []string
	}{
		{
			MySQL,
			[]string{"truncate t", "CALL p()", "/*! CREATE TABLE u */ SELECT 1", "/**/ /*M! DROP TABLE t */", "# SELECT\nDROP TABLE t"},
			[]string{"INSERT INTO t VALUES ('; COMMIT')", "# a\n-- b\n/* c */ /***/ UPDATE t SET v = 1", "(SELECT 1)", "ROLLBACK TO s"},
		},
		{Postgres, []string{"end", "PREPARE TRANSACTION 'a'", "TABLE t; /*;*/ Commit"}, []string{"TRUNCATE t;", "TABLE t; TABLE u"}},
		{SQLite, []string{"RELEASE s", "DELETE FROM t; COMMIT"}, []string{"CREATE INDEX i ON t (v)", "SELECT CASE WHEN 1 THEN 2 END"}},
	} {
		for n, text := range append(test.may, test.cannot...) {
			if got := test.dialect.MayCommit(text); got != (n < len(test.may)) {
				t.Errorf("%s: %q: got %t", test.dialect, text, got)
			}
		}
	}
}

func TestComponentsOfAnAppShareTheirDatabase(t *testing.T) {
	rights := Compile([]*Grant{{CapabilityId: "sql", ProviderType: TypeSQL, Permissions: []string{SQLRead, "sql:database:shared"}}})
	caller := &Caller{Name: "shop.api", App: "shop"}
	for name, want := range map[string]Status{
		"": OK, "shop": OK, "shared": OK, "shop.api": PermissionDenied, "Shop": PermissionDenied, "../shop": InvalidRequest,
	} {
		got := OK
		if _, err := mayQuery(caller, rights, "sql", name); err != nil {
			got = FromError(err).Status
		}
		if got != want {
			t.Errorf("database %q: got %s, want %s", name, got, want)
		}
	}
}

func TestNameWithAStarAllowsThoseThatBeginAlike(t *testing.T) {
	rights := Compile([]*Grant{
		{CapabilityId: "sql", ProviderType: TypeSQL, Permissions: []string{SQLRead, "sql:database:tenant-*"}},
		{CapabilityId: "kv", ProviderType: TypeKV, Permissions: []string{KVRead, "kv:bucket:tenant-*"}},
	})
	allowed := map[string]bool{"tenant-1": true, "tenant-a.b": true, "tenant": false, "Tenant-1": false, "my-tenant-1": false}
	for name, want := range allowed {
		_, err := mayQuery(&Caller{Name: "shop"}, rights, "sql", name)
		if bucketErr := rights.byID["kv"].Bucket(ReadKey, "shop", name); (err == nil) != want || (bucketErr == nil) != want {
			t.Errorf("%s: %v, %v", name, err, bucketErr)
		}
	}
}

func TestQuotaOfDatabasesIsANumberForTheBackendRaft(t *testing.T) {
	for value, want := range map[string]int{"1": 1, "300000": 300_000, "0": 0, "300001": 0, "1,000": 0, "many": 0} {
		s, err := ReadSettings(TypeSQL, map[string]string{ConfigMaxDatabases: value})
		if (err == nil) != (want > 0) || err == nil && s.MaxDatabases != want {
			t.Errorf("%s: got %d, %v", value, s.MaxDatabases, err)
		}
	}
	_, err := ReadSettings(TypeSQL, map[string]string{ConfigMaxDatabases: "5", ConfigBackend: "postgres://u:p@db/shop"})
	if err == nil || !strings.Contains(err.Error(), "only to the backend raft:") {
		t.Errorf("with a server: %v", err)
	}
}

func TestMalformedStatementsAreRefused(t *testing.T) {
	one := Values{}.Append(Value{Kind: Integer})
	for want, s := range map[string]Statement{
		"the limit is": {Text: strings.Repeat(" ", MaxStatement+1)},
		"zero byte":    {Text: "DELETE FROM t\x00 WHERE id = 1"},
		"cut off":      {Args: one[:5]},
		"have 2 names": {Args: one, Names: []string{"a", "b"}},
	} {
		if err := s.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func FuzzValues(f *testing.F) {
	f.Add([]byte(Values{}.Append(Value{}).Append(Value{Kind: Real, Float: 1.5}).Append(Value{Kind: Text, Bytes: []byte("text")})))
	f.Add([]byte{byte(Blob), 255, 255, 255, 255})
	f.Fuzz(func(t *testing.T, raw []byte) {
		var again Values
		for v := range Values(raw).All() {
			again = again.Append(v)
		}
		if _, err := Values(raw).Count(); !bytes.HasPrefix(raw, again) || (err == nil) != (len(again) == len(raw)) {
			t.Errorf("%x was read as %x, %v", raw, again, err)
		}
	})
}

// journal is an engine for databases and queues. It records the statements that reach it.
type journal struct {
	Queues

	texts   []string
	failure error // ends the transaction
}

func (j *journal) Find(Call) (any, error)       { return j, nil }
func (*journal) Dialect() Dialect               { return SQLite }
func (j *journal) Connect(string, bool) SQLConn { return j }
func (*journal) Close()                         {}

func (j *journal) Run(_ context.Context, s Statement) (Result, error) {
	j.texts = append(j.texts, s.Text)
	return Result{InTransaction: s.Text != "SELECT 1" && j.failure == nil}, j.failure
}

func (*journal) SendWith(run func(Statement) (Result, error), _ QueueName, _ Job) (string, error) {
	_, err := run(Statement{Text: "INSERT"})
	return "", err
}

func TestStatementsAndJobsReachOnlyTheirOwnDatabaseAndTransaction(t *testing.T) {
	ctx, j := t.Context(), &journal{}
	s := NewSession(Caller{Name: "shop.web", App: "shop"}, []*Grant{
		{CapabilityId: "sql", ProviderType: TypeSQL, Permissions: []string{SQLRead, SQLWrite, "sql:database:other"}},
		{CapabilityId: "queue", ProviderType: TypeQueue, Permissions: []string{"queue:send"}},
	}, j, &counter{})
	defer s.Close()
	run := func(number uint32, database, text string) error {
		_, err := s.Run(ctx, Connection{Number: number, CapabilityID: "sql", Database: database}, Statement{Text: text})
		return err
	}
	sent := func(_ string, err error) error { return err }
	want(t, run(1, "shop", "SELECT 1"), OK)
	want(t, run(2, "other", "BEGIN"), OK)
	want(t, run(2, "shop", "DELETE FROM t"), InvalidRequest)
	want(t, run(1, "shop", LoadFile.Text()), InvalidRequest)
	want(t, run(1, "shop", RedoCommits.Text()), InvalidRequest)
	want(t, sent(s.SendJobIn(ctx, 1, "queue", "mail", Job{})), InvalidRequest)
	want(t, sent(s.SendJobIn(ctx, 2, "queue", "mail", Job{})), InvalidRequest)
	want(t, sent(s.SendJobInTransaction(ctx, "queue", "mail", Job{})), InvalidRequest)
	want(t, run(1, "shop", "BEGIN"), OK)
	want(t, sent(s.SendJob(ctx, "queue", "mail", Job{})), InvalidRequest)
	want(t, sent(s.SendJobIn(ctx, 1, "queue", "mail", Job{})), OK)
	if !slices.Equal(j.texts, []string{"SELECT 1", "BEGIN", "BEGIN", "INSERT"}) {
		t.Errorf("the databases have got %q", j.texts)
	}
}

func sqlGrant(permissions ...string) []*Grant {
	return []*Grant{{CapabilityId: "sql", ProviderType: TypeSQL, Permissions: permissions}}
}

func TestStatementsFromOtherNodesAreChecked(t *testing.T) {
	check := func(text string, permissions ...string) error {
		grants := sqlGrant(permissions...)
		return CheckStatement(Call{Caller: &Caller{Name: "web"}, Grant: grants[0]}, Compile(grants), "", &Statement{Text: text})
	}
	want(t, check("SELECT 1", SQLRead), OK)
	want(t, check("SELECT 1", SQLWrite), PermissionDenied)
	want(t, check("DELETE FROM t\x00 WHERE id = 1", SQLRead, SQLWrite), InvalidRequest)
}

func TestRestOfALostTransactionIsNotAcknowledged(t *testing.T) {
	for lostIn, status := range map[string]Status{"DELETE FROM t": Conflict, "DELETE FROM t; COMMIT": Timeout} {
		j := &journal{}
		s := NewSession(Caller{Name: "web"}, sqlGrant(SQLRead, SQLWrite), j, &counter{})
		t.Cleanup(s.Close)
		run := func(text string) error {
			return second(s.Run(t.Context(), Connection{CapabilityID: "sql"}, Statement{Text: text}))
		}
		want(t, run("BEGIN"), OK)
		j.failure = Errorf(Timeout, "the node was lost")
		want(t, run(lostIn), Timeout)
		j.failure = nil
		want(t, run("INSERT"), status)
		want(t, run("COMMIT"), status)
		want(t, run("SELECT 1"), OK)
		if !slices.Equal(j.texts, []string{"BEGIN", lostIn, "SELECT 1"}) {
			t.Errorf("the database has got %q", j.texts)
		}
	}
}
