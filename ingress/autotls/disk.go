package autotls

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

// disk has a file for each host, so that a node can serve after a restart without any other. The
// first line of a file is the host, followed by the chain and the private key in PEM.
type disk struct {
	dir     string
	log     *slog.Logger
	unsaved map[string][]byte // by host
	failing bool              // the log has said so
}

// load returns the certificates by their host. It skips damaged files: the issuer sends them again.
func (d *disk) load() (map[string]*pair, error) {
	d.unsaved = map[string][]byte{}
	if err := atomicfile.MkdirAll(d.dir); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(d.dir)
	if err != nil {
		return nil, err
	}
	all := map[string]*pair{}
	for _, e := range entries {
		path := filepath.Join(d.dir, e.Name())
		text, err := os.ReadFile(path)
		host, _, _ := strings.Cut(string(text), "\n")
		var p *pair
		switch {
		case err != nil:
		case filepath.Ext(path) != ".pem": // left by a crash
			err = os.Remove(path)
		case path != d.path(host):
			err = errors.New("its first line is not its host name")
		default:
			if p, err = parsePair(host, text); err == nil {
				all[host] = p
			}
		}
		if err != nil {
			d.log.Warn("skipping a damaged certificate for HTTPS; the cluster replaces it", "path", path, "err", err)
		}
	}
	return all, nil
}

// path returns the file of a host. Host names can be longer than file names.
func (d *disk) path(host string) string {
	const longest = 200
	if len(host) > longest {
		host = fmt.Sprintf("%s-%.8x", host[:longest], sha256.Sum256([]byte(host)))
	}
	return filepath.Join(d.dir, host+".pem")
}

// keep notes a certificate for the next flush.
func (d *disk) keep(host string, text []byte) { d.unsaved[host] = append([]byte(host+"\n"), text...) }

// flush writes the noted certificates. If the disk fails, they stay noted.
func (d *disk) flush(ctx context.Context) {
	for host, text := range d.unsaved {
		if err := atomicfile.Write(d.path(host), text); err != nil {
			if !d.failing {
				d.log.ErrorContext(ctx, "could not write a certificate for HTTPS; using it and retrying", "host", host, "err", err)
			}
			d.failing = true
			return
		}
		delete(d.unsaved, host)
	}
	d.failing = false
}

func (d *disk) remove(ctx context.Context, hosts []string) {
	for _, host := range hosts {
		delete(d.unsaved, host)
		if err := os.Remove(d.path(host)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			d.log.WarnContext(ctx, "could not delete an expired certificate for HTTPS", "host", host, "err", err)
		}
	}
}
