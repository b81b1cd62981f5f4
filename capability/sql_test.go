package capability

import (
	"bytes"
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
