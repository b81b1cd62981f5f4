package mirror

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/raftfsm"
)

func TestEtcdSettingsAreCheckedByFlag(t *testing.T) {
	for name, c := range map[string]struct {
		etcd Etcd
		want string // part of the error; empty for none
	}{
		"none":       {Etcd{}, ""},
		"one":        {Etcd{Endpoints: []string{"10.0.0.1:2379"}}, ""},
		"several":    {Etcd{Endpoints: []string{"10.0.0.1:2379", "[::1]:2379", "etcd:2379"}}, ""},
		"with https": {Etcd{Endpoints: []string{"https://etcd:2379"}}, ""},
		"with http":  {Etcd{Endpoints: []string{"http://etcd:2379"}}, ""},
		"with all": {Etcd{Endpoints: []string{"etcd:2379"}, User: "u", PasswordFile: "p",
			CAFile: "c", CertFile: "c", KeyFile: "k"}, ""},
		"a user and no endpoint":    {Etcd{User: "u"}, "--etcd-user is set"},
		"no port":                   {Etcd{Endpoints: []string{"etcd"}}, "number 1 is not HOST:PORT"},
		"no host":                   {Etcd{Endpoints: []string{"etcd:1", ":2379"}}, "number 2 is not HOST:PORT"},
		"another scheme":            {Etcd{Endpoints: []string{"etcd://host:2379"}}, "number 1 is not HOST:PORT"},
		"a path":                    {Etcd{Endpoints: []string{"http://host:2379/v3"}}, "number 1 is not HOST:PORT"},
		"a password":                {Etcd{Endpoints: []string{"http://u:hush@host:2379"}}, "--etcd-user"},
		"http and https":            {Etcd{Endpoints: []string{"http://a:1", "https://b:1"}}, "use https:// for all endpoints"},
		"http and certificates":     {Etcd{Endpoints: []string{"http://a:1"}, CAFile: "c"}, "use https:// for all endpoints"},
		"a user without password":   {Etcd{Endpoints: []string{"a:1"}, User: "u"}, "must be set together"},
		"a password without a user": {Etcd{Endpoints: []string{"a:1"}, PasswordFile: "p"}, "must be set together"},
		"a key without certificate": {Etcd{Endpoints: []string{"a:1"}, KeyFile: "k"}, "must be set together"},
	} {
		err := c.etcd.Validate()
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v; want %q", name, err, c.want)
		}
		if err != nil && strings.Contains(err.Error(), "hush") {
			t.Errorf("%s: the error shows a password: %v", name, err)
		}
	}
}

func TestFilesAreReadAtStartup(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	empty, text := filepath.Join(dir, "empty"), filepath.Join(dir, "text")
	for path, content := range map[string]string{empty: "\n", text: "no PEM"} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	missing := filepath.Join(dir, "missing")
	for name, c := range map[string]struct {
		change func(*Etcd)
		want   string
	}{
		"no password file":    {func(e *Etcd) { e.User, e.PasswordFile = "u", missing }, "--etcd-password-file: open "},
		"empty password file": {func(e *Etcd) { e.User, e.PasswordFile = "u", empty }, "is empty"},
		"no CA file":          {func(e *Etcd) { e.CAFile = missing }, "--etcd-ca-file: open "},
		"no certificate":      {func(e *Etcd) { e.CAFile = text }, "contains no PEM certificate"},
		"no key":              {func(e *Etcd) { e.CertFile, e.KeyFile = text, missing }, "--etcd-cert-file, --etcd-key-file: "},
	} {
		etcd := Etcd{Endpoints: []string{"127.0.0.1:2379"}}
		c.change(&etcd)
		if _, err := New(Config{Etcd: etcd, Log: slog.New(slog.DiscardHandler)}, simulate(),
			raftfsm.New()); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v; want %q", name, err, c.want)
		}
	}
}
