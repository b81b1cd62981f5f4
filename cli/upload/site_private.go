package upload

import (
	"bytes"
	"compress/gzip"
	"crypto/x509"
	"fmt"
	"io"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/builder/projectfiles"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// examined is how many bytes of a file show whether it is private.
const examined = 32 << 10

// exposedFiles describes the env files, private keys and databases of a site, except for those that
// its rules name as public.
func exposedFiles(image *files.Image, ignored ignoreRules) (faults []string, err error) {
	for name := range image.Names() {
		found, _ := image.Find(name) // the image has named it
		start, err := io.ReadAll(io.LimitReader(found.Content(), examined))
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", name, err)
		}
		if kind := privateKind(name, start); kind != "" && !ignored.publishes(name) {
			faults = append(faults, fmt.Sprintf("everybody could download %s, which is %s; move it out of the directory, or list it "+
				"in %s there. The line !/%[1]s in that file publishes it", name, kind, ignoreFile))
		}
	}
	return faults, nil
}

var (
	// databaseStart matches the files of SQLite, DuckDB, Access and Redis, and the dumps of
	// SQLite, PostgreSQL and MySQL. A dot also matches a byte that isn't valid UTF-8.
	databaseStart = regexp.MustCompile(`(?s)^(` + sqltext.FileMagic + `|.{2,8}DUCK.\x00|\x00\x01\x00\x00Standard (Jet|ACE) DB|` +
		`REDIS\d{4}|PGDMP|PRAGMA foreign_keys=OFF;\s+BEGIN|` +
		`((--|/\*)[^\n]*\n){0,2}-- (PostgreSQL database (cluster )?|MySQL |MariaDB )dump)`)
	// sqliteSideStarts begin the logs and journals of SQLite, which hold rows too.
	sqliteSideStarts = []string{"\x37\x7f\x06\x82", "\x37\x7f\x06\x83", "\xd9\xd5\x05\xf9\x20\xa1\x63\xd7"}
	// privateKeyText matches keys of TLS, SSH, OpenPGP, age and PuTTY, and Google's service accounts.
	privateKeyText = regexp.MustCompile(`(?m)(^\s*|"private_key":\s*")-----BEGIN [A-Z0-9 ]*PRIVATE KEY|^AGE-SECRET-KEY-|` +
		`^PuTTY-User-Key-File-`)
	// publicKeyText matches what else has the extension .key: Keynote's archives, and public keys.
	publicKeyText = regexp.MustCompile(`^PK\x03\x04|-----BEGIN [A-Z ]*(PUBLIC KEY|CERTIFICATE)|^(ssh-|ecdsa-|age1)`)
	assignment    = regexp.MustCompile(`(?m)^\W*(export\s+)?[\w.-]+[ \t]*[=:][ \t]*\S`)
	keyName       = regexp.MustCompile(`\.(p12|pfx|jks|keystore|kdbx)$|^id_(rsa|dsa|ecdsa|ed25519)$`)
	settingsName  = regexp.MustCompile(`^(wasmatrix\.ya?ml|wrangler\.(toml|jsonc?))$`)
)

// privateKind says what a private file is, or returns "". start is the beginning of its content.
func privateKind(name string, start []byte) string {
	base := strings.ToLower(path.Base(name))
	if plain, ok := strings.CutSuffix(base, ".gz"); ok {
		if from, err := gzip.NewReader(bytes.NewReader(start)); err == nil {
			base = plain
			start, _ = io.ReadAll(io.LimitReader(from, examined)) // the stream is cut off
		}
	}
	begins := func(magic string) bool { return bytes.HasPrefix(start, []byte(magic)) }
	switch extension := path.Ext(base); {
	case len(start) == 0:
	case begins("wasmatrix-snapshot-"):
		return "a snapshot of a cluster"
	case databaseStart.Match(start), slices.ContainsFunc(sqliteSideStarts, begins), strings.HasPrefix(extension, ".sqlite"):
		return "a database"
	case slices.Contains([]string{".html", ".htm", ".md", ".mdx", ".js", ".mjs", ".cjs", ".map"}, extension):
		// Manuals and libraries have keys as examples.
	case keyName.MatchString(base), isPrivateKey(start):
		return "a private key"
	case extension == ".key" && !publicKeyText.Match(start) && !slices.ContainsFunc([]string{"\x98", "\x99", "\xc6"}, begins):
		return "a private key" // these bytes begin a public key of OpenPGP
	case projectfiles.HasVariables(base) && isText(start) && assignment.Match(bytes.ReplaceAll(start, []byte{0}, nil)):
		return "an env file"
	case settingsName.MatchString(base):
		return "the configuration of an app"
	}
	return ""
}

func isPrivateKey(content []byte) bool {
	if bytes.Contains(content, []byte("KEY")) || bytes.HasPrefix(content, []byte("PuTTY")) {
		return privateKeyText.Match(content)
	}
	_, notPKCS8 := x509.ParsePKCS8PrivateKey(content)
	_, notRSA := x509.ParsePKCS1PrivateKey(content)
	_, notEC := x509.ParseECPrivateKey(content)
	return notPKCS8 == nil || notRSA == nil || notEC == nil
}

// isText reports whether content is UTF-8 or UTF-16. The textures of Babylon.js end with .env, too.
func isText(content []byte) bool {
	return !bytes.Contains(content, []byte{0}) || bytes.HasPrefix(content, []byte("\xff\xfe"))
}
