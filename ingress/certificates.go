package ingress

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/textfile"
)

// checkCertificates is how often the files of certificates are checked for changes.
const checkCertificates = 2 * time.Second

// certificates are the pairs of NAME.crt and NAME.key in a directory. New connections use changed
// files.
type certificates struct {
	dir   string
	log   *slog.Logger
	files string                     // their names, sizes and times when they were read
	pairs map[string]tls.Certificate // by NAME
	all   atomic.Pointer[[]tls.Certificate]
}

// openCertificates returns an error if the directory has no valid certificate. It logs the invalid
// ones.
func openCertificates(dir string, log *slog.Logger) (*certificates, error) {
	c := &certificates{dir: dir, log: log}
	err := c.reload()
	if len(c.pairs) == 0 {
		return nil, errors.Join(err, fmt.Errorf("%s has no valid certificate: want pairs of NAME.crt and NAME.key", dir))
	}
	c.report(err)
	return c, nil
}

// watch reloads changed files until ctx ends.
func (c *certificates) watch(ctx context.Context) {
	for retry.Pause(ctx, checkCertificates) {
		c.report(c.reload())
	}
}

func (c *certificates) report(err error) {
	if err != nil {
		c.log.Error("invalid certificates for HTTPS; the others stay in use, and so do previous versions", "err", err)
	}
}

// reload reads the certificates if a file has changed. If one is invalid, for example because only
// one of its files has been replaced yet, its previous version stays.
func (c *certificates) reload() error {
	names, files, err := c.list()
	if files == c.files {
		return nil // including errors that were returned before
	}
	c.files = files
	if err != nil {
		return err
	}
	var errs []error
	pairs := map[string]tls.Certificate{}
	all := make([]tls.Certificate, 0, len(names))
	for _, name := range names {
		path := filepath.Join(c.dir, name)
		pair, err := textfile.KeyPair(path+".crt", path+".key")
		if err != nil {
			errs = append(errs, fmt.Errorf("%s.crt with %s.key: %w", path, name, err))
			pair = c.pairs[name]
		} else if end := pair.Leaf.NotAfter; time.Now().After(end) {
			errs = append(errs, fmt.Errorf("%s.crt expired on %s", path, end.Format(time.DateOnly)))
		}
		if pair.Leaf != nil {
			pairs[name] = pair
			all = append(all, pair)
		}
	}
	if len(all) > 0 { // otherwise clients couldn't even learn what is wrong
		c.pairs = pairs
		c.all.Store(&all)
	} else if len(names) == 0 {
		errs = append(errs, fmt.Errorf("%s has no files NAME.crt", c.dir))
	}
	return errors.Join(errs...)
}

// list returns the sorted names of the certificates, and a description of the files that differs
// after each change.
func (c *certificates) list() (names []string, files string, err error) {
	entries, err := os.ReadDir(c.dir)
	if err != nil {
		return nil, err.Error(), err
	}
	var all strings.Builder
	fmt.Fprintln(&all, c.dir)
	for _, e := range entries {
		name, isCertificate := strings.CutSuffix(e.Name(), ".crt")
		if isCertificate {
			names = append(names, name)
		} else if !strings.HasSuffix(e.Name(), ".key") {
			continue
		}
		if info, err := os.Stat(filepath.Join(c.dir, e.Name())); err != nil { // reload returns the error
			fmt.Fprintln(&all, e.Name(), err)
		} else {
			fmt.Fprintln(&all, e.Name(), info.Size(), info.ModTime().UnixNano(), info.Mode())
		}
	}
	return names, all.String(), nil
}

// covers reports whether one of the certificates is for a name.
func (c *certificates) covers(name string) bool {
	return slices.ContainsFunc(*c.all.Load(), func(one tls.Certificate) bool { return one.Leaf.VerifyHostname(name) == nil })
}

// choose implements GetCertificate of [tls.Config]. It returns a certificate for the server name
// that the client asks for, if possible one that is valid now. If none matches, it returns the
// first.
func (c *certificates) choose(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	all, now := *c.all.Load(), time.Now()
	var expired *tls.Certificate
	for i := range all {
		one := &all[i]
		switch {
		case hello.SupportsCertificate(one) != nil:
		case now.After(one.Leaf.NotBefore) && now.Before(one.Leaf.NotAfter):
			return one, nil
		case expired == nil:
			expired = one
		}
	}
	return cmp.Or(expired, &all[0]), nil
}
