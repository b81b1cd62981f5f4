package node

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/fact"
)

// Check returns an error if a node could not start with this configuration. It checks what it can
// without creating files or disturbing a running node.
func Check(cfg Config) error {
	_, unknownAddress := cfg.advertised()
	return errors.Join(cfg.Validate(), unknownAddress, cfg.CheckJoin(), checkDataDir(cfg.DataDir),
		cfg.Etcd.Check(), cfg.EventWebhooks.Check())
}

// CheckJoin returns an error if Join contains something else than addresses. Validate doesn't check
// that, because a node that has joined also starts without them.
func (c Config) CheckJoin() error {
	var errs []error
	for _, address := range c.Join {
		host, port, err := net.SplitHostPort(address)
		if err != nil { // it has no port
			host, port = strings.TrimSuffix(strings.TrimPrefix(address, "["), "]"), "7400"
		}
		number, err := strconv.ParseUint(port, 10, 16)
		_, notIP := netip.ParseAddr(host)
		if err != nil || number == 0 || host == "" || notIP != nil && strings.ContainsAny(host, ":/[]@ \t") {
			errs = append(errs, fmt.Errorf("--join %q: want a host name or an IP address, with or without a port, such as 10.0.0.5 or "+
				"10.0.0.5:7400", address))
		}
	}
	return errors.Join(errs...)
}

// checkDataDir returns an error if a node could not use dir as its data directory.
func checkDataDir(dir string) error {
	at, err := filepath.Abs(dir)
	if err != nil {
		return fmt.Errorf("--data-dir %s: %w", dir, err)
	}
	for {
		info, err := os.Stat(at)
		if errors.Is(err, fs.ErrNotExist) && at != filepath.Dir(at) { // the node would create it
			at = filepath.Dir(at)
			continue
		}
		switch {
		case err != nil:
			return fmt.Errorf("--data-dir %s: %w", dir, err)
		case !info.IsDir():
			return fmt.Errorf("--data-dir %s: %s is not a directory", dir, at)
		}
		if err := mayWrite(at); err != nil {
			return fmt.Errorf("--data-dir %s: this user can't write to %s (%w)", dir, at, err)
		}
		break
	}
	if _, err := openToOthers(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if _, err := readFormat(dir); err != nil {
		return err
	}
	path := filepath.Join(dir, "node-id")
	switch raw, err := os.ReadFile(path); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("--data-dir %s: %w", dir, err)
	default:
		if id := strings.TrimSpace(string(raw)); !fact.ValidID(id) {
			return fmt.Errorf("--data-dir %s: %s contains %q, which is not a node id; "+
				"restore the file, or empty the directory to create a new node", dir, path, id)
		}
	}
	return nil
}
