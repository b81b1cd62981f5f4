package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/operator/snapshotfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// BootstrapPath returns where a node keeps [Config.Snapshot] until it is restored. With this copy,
// the restore continues after a crash, even if the source or its key is gone by then.
func BootstrapPath(dataDir string) string { return filepath.Join(dataDir, "bootstrap.snapshot") }

// keepSnapshot returns who may use the cluster of the snapshot, if there is one. Unless the node
// has its keys from an earlier start, it replaces the copy that this start may have left.
func (n *node) keepSnapshot(ctx context.Context, hasKeys bool) (*pb.Security, error) {
	if n.cfg.Snapshot != nil {
		defer n.cfg.Snapshot.Close()
	}
	if hasKeys {
		return nil, nil
	}
	if err := n.dropSnapshot(); err != nil || n.cfg.Snapshot == nil {
		return nil, err
	}
	saved, err := n.copySnapshot(ctx)
	if err != nil {
		return nil, errors.Join(err, n.dropSnapshot())
	}
	return saved, nil
}

// copySnapshot writes and checks the copy.
func (n *node) copySnapshot(ctx context.Context) (*pb.Security, error) {
	defer context.AfterFunc(ctx, func() { _ = n.cfg.Snapshot.Close() })() // which ends the copy
	path := BootstrapPath(n.cfg.DataDir)
	n.cfg.Log.InfoContext(ctx, "copying the snapshot into the data directory", "path", path)
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("--bootstrap-from: %w", err)
	}
	defer file.Close()
	size, err := io.Copy(file, n.cfg.Snapshot)
	if err == nil {
		err = errors.Join(atomicfile.Sync(file), atomicfile.SyncPath(n.cfg.DataDir))
	}
	if err != nil {
		return nil, fmt.Errorf("--bootstrap-from: copy the snapshot: %w", err)
	}
	f, err := snapshotfile.Open(file, size)
	if err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "--bootstrap-from: the snapshot is not valid: %w", err)
	}
	return f.Snapshot.GetMetadata().GetSecurity(), nil
}

// dropSnapshot deletes the copy, if there is one.
func (n *node) dropSnapshot() error {
	err := os.Remove(BootstrapPath(n.cfg.DataDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return errors.Join(err, atomicfile.SyncPath(n.cfg.DataDir))
}

// bootstrapping reports whether the copy has yet to be restored.
func (n *node) bootstrapping() bool {
	_, err := os.Stat(BootstrapPath(n.cfg.DataDir))
	return err == nil
}
