package capability

import (
	"encoding/pem"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

func TestURLsOfHostingProvidersAreUnderstood(t *testing.T) {
	for url, shown := range map[string]string{
		"postgres://u:SECRET@h/d":             "postgres://u:xxxxx@h:5432/d",
		"PostgreSQL://u.ref:SECRET@h:6543/d/": "postgres://u.ref:xxxxx@h:6543/d",
		"postgres://a,b:1?user=u&password=SECRET&target_session_attrs=primary": "postgres://u:xxxxx@a:5432,b:1" +
			"?target_session_attrs=primary",
		"postgresql://u:SECRET@h/d?sslmode=require&channel_binding=require": "postgres://u:xxxxx@h:5432/d" +
			"?channel_binding=require&sslmode=require",
		"postgres://u:SECRET@h/d?pgbouncer=true&schema=s&supa=base-pooler.x": "postgres://u:xxxxx@h:5432/d?search_path=s",
		"postgres://u:SECRET@h/d?sslmode=verify-full&sslrootcert=system":     "postgres://u:xxxxx@h:5432/d?sslmode=verify-full",
		"postgres://u:SECRET@h/my%20db?options=-c%20app.key%3DSECRET":        "postgres://u:xxxxx@h:5432/my%20db?options=xxxxx",
		"mysql://u:SECRET@h:25060/d?ssl-mode=REQUIRED":                       "mysql://u:xxxxx@h:25060/d?sslmode=require",
		"mysql://u:SECRET@h/d?sslaccept=strict":                              "mysql://u:xxxxx@h:3306/d?sslmode=verify-full",
		`mysql://u:SECRET@h/d?ssl={"rejectUnauthorized":true}`:               "mysql://u:xxxxx@h:3306/d?sslmode=verify-full",
		"mysql://u:SECRET@h/d?tls=skip-verify&parseTime=true&charset=utf8":   "mysql://u:xxxxx@h:3306/d?sslmode=require",
		"mysql://u:SECRET@[::1]?reconnect=true":                              "mysql://u:xxxxx@[::1]:3306",
	} {
		b, err := ParseBackend(TypeSQL, url)
		if err != nil || b.String() != shown || b.Password != "SECRET" {
			t.Errorf("%s: got %s, %v; want %s", url, b, err, shown)
		}
		if again, err := ParseBackend(TypeSQL, shown); err != nil || again.String() != shown {
			t.Errorf("%s: got %s, %v", shown, again, err)
		}
	}
}

func TestInvalidSQLServersAreRejectedWithoutTheirSecrets(t *testing.T) {
	for url, want := range map[string]string{
		"postgres://h/d":                                   "want a user",
		"postgres:///d?host=/run/postgresql":               "HOST",
		"postgres://u:SECRET@h/d?host=/run/postgresql":     `"host": it is unknown`,
		"postgres://u:SECRET@h/d?passfile=/etc/passwd":     `"passfile": it is unknown`,
		"postgres://u:SECRET@h/d?service=x":                `"service": it is unknown`,
		"postgres://u:SECRET@h/d?sslrootcert=ca.pem":       "--set ca=@FILE",
		"postgres://u:SECRET@h/d?sslkey=key.pem":           "client certificates",
		"postgres://u:SECRET@h/d?sslmode=SECRET":           "want disable",
		"postgres://u:SECRET@h/d?sslmode=verify-ca":        "--set ca=@FILE",
		"postgres://u:SECRET@h/d?sslmode=disable&ssl=true": "keep one",
		"postgres://u:SECRET@h/d?channel_binding=a%20b":    "want one of",
		"postgres://u:SECRET@h/d?connect_timeout=1":        "--set timeout",
		"postgres://u:SECRET@h/d?options=%00":              "zero byte",
		"postgres://u:SECRET@h/a/b":                        "name of a database",
		"postgres://u:1/SECRET@h":                          "%2F",
		"postgres://u:1?SECRET@h":                          "%3F",
		"mysql://u:SECRET@h/d?allowAllFiles=true":          "unknown",
		"mysql://u:SECRET@h/d?options=x":                   "unknown",
		"mysql://u:SECRET@h/d?charset=latin1":              "UTF-8",
		"mysql://u:SECRET@a,b/d":                           "one server",
		"mysql://u:SECRET@tcp(h:1)/d":                      "HOST",
	} {
		_, err := ReadSettings(TypeSQL, map[string]string{ConfigBackend: url})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%s: got %v, want %q", url, err, want)
		}
	}
}

func TestSettingsOfSQLServersAreChecked(t *testing.T) {
	const server = "postgres://u@h"
	for _, test := range []struct{ backend, key, value, want string }{
		{server, ConfigAppConnections, "0", "from 1 to"},
		{server, ConfigMaxConnections, "0", "from 1 to"},
		{server, ConfigCA, "ca.pem", "ca=@FILE"},
		{server, ConfigCA, "-----BEGIN PRIVATE KEY-----", "private key"},
		{server, ConfigQuota, "1GiB", "only to the backend raft:"},
		{BackendRaft, ConfigMaxConnections, "5", "only to the backends postgres://"},
	} {
		_, err := ReadSettings(TypeSQL, map[string]string{ConfigBackend: test.backend, test.key: test.value})
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%+v: %v", test, err)
		}
	}
}

func TestAuthorityOfAnSQLServerNeedsAModeThatChecksIt(t *testing.T) {
	authority, err := identity.NewAuthority()
	want(t, err, OK)
	issued, err := authority.IssueForClients([]string{"h"}, nil, time.Now())
	want(t, err, OK)
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issued.Certificate[0]}))
	for mode, valid := range map[string]bool{"verify-full": true, "require": true, "prefer": false, "disable": false} {
		_, err := ReadSettings(TypeSQL, map[string]string{ConfigBackend: "postgres://u@h?sslmode=" + mode, ConfigCA: ca})
		if (err == nil) != valid {
			t.Errorf("%s: got %v", mode, err)
		}
	}
}
