package sqlite

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"

	wasmatrix "github.com/wasmatrix/wasmatrix/sdk/go"
	"github.com/wasmatrix/wasmatrix/sdk/go/wasmsql"
)

// The ids of the capability, and of a process's databases in memory.
const provider, inMemory = "sql", "(memory)"

// Locate returns the database for the file at an absolute path. It is nil unless the program is a
// process. A pool has one file, which is the app's database.
var Locate func(path string, create bool) (string, error)

// Driver describes one of the usual drivers.
type Driver struct {
	// Name selects the driver's defaults on the voters; see internal/sqlitedriver.
	Name string
	// Translate returns the error that the driver has for an extended result code of SQLite.
	Translate func(code int, cause error) error
	// Configure reads the options of a data source name.
	Configure func(url.Values, *Settings) error
	// Strict drivers enforce foreign keys by default, and take no text in double quotes.
	Strict bool
	Rules  *Rules
}

// Open returns a connection for a data source name.
func (d Driver) Open(name string) (*Conn, error) {
	file, query, _ := strings.Cut(name, "?")
	options, err := url.ParseQuery(query)
	c := &Conn{driver: d}
	if err == nil {
		err = c.settings.read(d, file, options)
	}
	if err != nil {
		return nil, fmt.Errorf("the options of the database %s: %w", file, err)
	}
	address, err := addressOf(file, options)
	if errors.Is(err, wasmatrix.ErrUnknownGrant) {
		return nil, needsGrant(err)
	} else if err != nil && strings.Contains(err.Error(), Reason(notDatabase)) {
		return nil, d.Translate(notDatabase, err)
	} else if err != nil {
		return nil, d.Translate(cantOpen, fmt.Errorf("unable to open database file: %w", err))
	}
	opened, err := wasmsql.Driver{}.Open(address)
	if err != nil {
		return nil, needsGrant(err)
	}
	c.wholeConn, c.address = opened.(wholeConn), address
	if path, _ := pathOf(file); !strings.HasPrefix(address, inMemory) {
		c.path, _ = absolute(path) // addressOf has checked that for a process
	}
	if err := c.prepare(context.Background()); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	if Locate == nil || c.path == "" {
		return c, nil
	}
	// The node knows a connection from its first statement on. Until then, another goroutine may have
	// replaced the file unnoticed.
	if again, err := addressOf(file, options); err != nil || again != address {
		if err := c.Close(); err != nil {
			return nil, err
		}
		return d.Open(name)
	}
	return c, nil
}

func needsGrant(err error) error {
	return fmt.Errorf("open the app's database, which needs `capability: {sql: [sql:read, sql:write]}`: %w", err)
}

var (
	private   atomic.Uint64          // numbers the databases that have one connection
	firstFile atomic.Pointer[string] // of a pool
)

// addressOf returns the name of a file's database for package wasmsql.
func addressOf(file string, options url.Values) (string, error) {
	const raw = "?times=raw"
	path, isURI := pathOf(file)
	memory := path == ":memory:" || options.Get("mode") == "memory" || options.Get("vfs") == "memdb"
	switch {
	case Locate == nil && memory:
		return "", errors.New("a pool has no databases in memory; set `process: true`, or give a file name to open the app's database")
	case Locate == nil:
		return provider, useOnly(path)
	case memory && isURI && (options.Get("cache") == "shared" || options.Get("vfs") == "memdb" && strings.HasPrefix(path, "/")):
		return fmt.Sprintf("%s/%x%s", inMemory, sha256.Sum224([]byte(path)), raw), nil
	case memory, path == "":
		return fmt.Sprintf("%s/%d%s", inMemory, private.Add(1), raw), nil
	}
	path, err := absolute(path)
	if err != nil {
		return "", err
	}
	name, err := Locate(path, !isURI || options.Get("mode") == "" || options.Get("mode") == "rwc")
	return provider + "/" + name + raw, err
}

// useOnly returns an error if a pool has opened another file before.
func useOnly(path string) error {
	path, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	firstFile.CompareAndSwap(nil, &path)
	if first := *firstFile.Load(); first != path {
		return fmt.Errorf("%s would be the same database as %s; set `process: true` to use several SQLite files", path, first)
	}
	return nil
}

func pathOf(file string) (path string, isURI bool) {
	if path, isURI = strings.CutPrefix(file, "file:"); isURI {
		if plain, err := url.PathUnescape(path); err == nil {
			path = plain
		}
		path = strings.TrimPrefix(path, "//localhost")
	}
	return path, isURI
}

// Result codes of SQLite.
const failed, busy, readOnly, interrupted, cantOpen, notDatabase = 1, 5, 8, 9, 14, 26

// translate returns the driver's errors for those that SQLite would have, too.
func (d Driver) translate(err error) error {
	if e, ok := errors.AsType[*wasmsql.Error](err); ok {
		if code, invalid := strconv.Atoi(e.Code); invalid == nil {
			return d.Translate(code, err)
		}
		if Locate != nil && errors.Is(err, wasmatrix.ErrPermissionDenied) && strings.Contains(e.Message, "read-only") {
			return d.Translate(readOnly, err)
		}
		if Locate != nil && errors.Is(err, wasmatrix.ErrConflict) { // programs look for these words, and retry
			return d.Translate(busy, fmt.Errorf("database is locked: %w", err))
		}
	}
	return err
}

// isEmpty reports whether there is no file with content at a path.
func isEmpty(path string) bool {
	info, err := os.Stat(path)
	return err != nil || info.Size() == 0
}
