package node

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// reserve locks a data directory until the returned file is closed. It returns an error if another
// agent uses the directory, and then has changed nothing there.
func reserve(dataDir string) (_ *os.File, err error) {
	f, err := os.OpenFile(filepath.Join(dataDir, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock the data directory: %w", err)
	}
	free, err := lock(f)
	switch {
	case err != nil:
		err = fmt.Errorf("lock %s: %w", f.Name(), err)
	case !free:
		err = rpc.Errorf(rpc.InvalidRequest,
			"%s is in use: is another agent running on this data dir? Stop it, or choose another --data-dir", dataDir)
	default:
		return f, nil
	}
	return nil, errors.Join(err, f.Close())
}

// nodeID returns the node's id. The first start creates it; after that it never changes.
func nodeID(dataDir string) (string, error) {
	path := filepath.Join(dataDir, "node-id")
	raw, err := os.ReadFile(path)
	if err == nil {
		id := strings.TrimSpace(string(raw))
		if !fact.ValidID(id) {
			return "",
				fmt.Errorf("%s contains %q, which is not a node id; restore the file, or empty %s to create a new node",
					path, id, dataDir)
		}
		return id, nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("read the node's id: %w", err)
	}
	id := uuid.NewString()
	if err := atomicfile.Write(path, []byte(id+"\n")); err != nil {
		return "", fmt.Errorf("store the node's id: %w", err)
	}
	return id, nil
}
