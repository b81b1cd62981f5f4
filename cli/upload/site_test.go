package upload

import (
	"bytes"
	"compress/gzip"
	"crypto/ed25519"
	"crypto/x509"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
)

const pemKey, sqliteFile = "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n", "SQLite format 3\x00rows"

func TestPrivateFilesAreKnownByTheirContent(t *testing.T) {
	der, err := x509.MarshalPKCS8PrivateKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	if err != nil {
		t.Fatal(err)
	}
	var zipped bytes.Buffer
	to := gzip.NewWriter(&zipped)
	if _, err := io.WriteString(to, sqliteFile); err != nil || to.Close() != nil {
		t.Fatal(err)
	}
	const certificate, key, database, env = "-----BEGIN CERTIFICATE-----\n", "a private key", "a database", "an env file"
	for _, c := range [][3]string{
		{"production.env", "# live\nKEY=1", env}, {"a/prod.env.bak", "export KEY='1'", env}, {"w.env", "\xff\xfeK\x00=\x001\x00", env},
		{"example.env", "KEY=1", ""}, {"studio.env", "\x86\x16{\"version\":1}\x00\nA=1", ""},
		{"server.pem", certificate + pemKey, key}, {"ca.pem", certificate, ""}, {"key.der", string(der), key},
		{"deploy", "-----BEGIN OPENSSH PRIVATE KEY-----", key}, {"key.txt", "# age\nAGE-SECRET-KEY-1", key},
		{"account.json", `{"private_key": "` + pemKey, key}, {"master.key", "0123abcd", key}, {"me.p12", "0", key},
		{"talk.key", "PK\x03\x04", ""}, {"repo.key", "-----BEGIN PGP PUBLIC KEY BLOCK-----", ""}, {"apt.key", "\x99\x02", ""},
		{"manual.html", "<pre>\n" + pemKey, ""}, {"jose.js", pemKey, ""},
		{"users", sqliteFile, database}, {"backup.gz", zipped.String(), database}, {"a.db-wal", "\x37\x7f\x06\x82", database},
		{"dump.sql", "--\n-- PostgreSQL database dump\n", database}, {"lesson.sql", "SELECT 1;", ""}, {"Thumbs.db", "\xd0\xcf", ""},
		{"wasmatrix.yaml", "app: a", "the configuration of an app"},
		{"before-upgrade", "wasmatrix-snapshot-2\n", "a snapshot of a cluster"},
	} {
		if got := privateKind(c[0], []byte(c[1])); got != c[2] {
			t.Errorf("%s is %q, want %q", c[0], got, c[2])
		}
	}
}

func TestSiteThatWouldLeakOrBreakIsRefused(t *testing.T) {
	for _, c := range []struct {
		want  string // in the error
		files []string
	}{
		{"download a/users.db", []string{"site/a/users.db", sqliteFile}},
		{"", []string{"site/a/users.db", sqliteFile, "site/.assetsignore", "*.db"}},
		{"", []string{"site/a/users.db", sqliteFile, "site/.assetsignore", "!/a/users.db"}},
		{"download a/users.db", []string{"site/a/users.db", sqliteFile, "site/.assetsignore", "!a/**"}},
		{"_headers:2: the header Basic-Auth", []string{"site/_headers", "/*\n  basic-auth: a:b"}},
		{"_redirects:1: the condition Role", []string{"site/_redirects", "/* 200! Role=admin"}},
		{"_redirects:1: conditions", []string{"site/_redirects", "/* /no.html 451! Country=de"}},
		{"netlify.toml:2: Basic-Auth", []string{"netlify.toml", "[headers.values]\nBasic-Auth = 'a:b'"}},
		{"netlify.toml:1: Role", []string{"netlify.toml", `conditions = {Role = ["admin"]}`}},
		{"", []string{"netlify.toml", "# Basic-Auth = 'a:b'\nDEPLOY_ROLE = 'a'"}},
		{"refers to a/.b.css", []string{"site/a/.b.css", "", "site/page.html", `<link href="a/.b.css">`}},
		{"", []string{"site/a/.eslintrc.js", ""}},
		{"out of the directory: link", []string{"site/link", "-> ../other"}},
	} {
		dir, content := t.TempDir(), fstest.MapFS{"site/index.html": {}}
		for n := 0; n < len(c.files); n += 2 {
			content[c.files[n]] = &fstest.MapFile{Data: []byte(c.files[n+1])}
			if target, ok := strings.CutPrefix(c.files[n+1], "-> "); ok {
				content[c.files[n]] = &fstest.MapFile{Data: []byte(target), Mode: os.ModeSymlink}
			}
		}
		if err := os.CopyFS(dir, content); err != nil {
			t.Fatal(err)
		}
		file, err := site{dir: filepath.Join(dir, "site")}.pack(&client.Client{IO: output.IO{Err: io.Discard}})
		if err == nil {
			CloseAll([]*File{file})
		}
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: %v, want %q", c.files, err, c.want)
		}
	}
}
