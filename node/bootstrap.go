package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"

	"github.com/wasmatrix/wasmatrix/backup/restore"
	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// BootstrapPath returns where a node keeps [Config.Snapshot] until it is restored. With this copy,
// the restore continues after a crash, even if the source or its key is gone by then.
func BootstrapPath(dataDir string) string { return filepath.Join(dataDir, "bootstrap.snapshot") }

// snapshotCopy is that copy.
type snapshotCopy struct {
	dir    string
	source io.ReadCloser // nil without --bootstrap-from
	log    *slog.Logger
}

func (c Config) snapshotCopy() snapshotCopy { return snapshotCopy{c.DataDir, c.Snapshot, c.Log} }

// keep returns who may use the cluster of the snapshot, if there is one. Unless the node
// has its keys from an earlier start, it replaces the copy that this start may have left.
func (c snapshotCopy) keep(ctx context.Context, hasKeys bool) (*pb.Security, error) {
	if c.source != nil {
		defer c.source.Close()
	}
	if hasKeys {
		return nil, nil
	}
	if err := c.drop(); err != nil || c.source == nil {
		return nil, err
	}
	saved, err := c.write(ctx)
	if err != nil {
		return nil, errors.Join(err, c.drop())
	}
	return saved, nil
}

// write writes and checks the copy.
func (c snapshotCopy) write(ctx context.Context) (*pb.Security, error) {
	defer context.AfterFunc(ctx, func() { _ = c.source.Close() })() // which ends the copy
	path := BootstrapPath(c.dir)
	c.log.InfoContext(ctx, "copying the snapshot into the data directory", "path", path)
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("--bootstrap-from: %w", err)
	}
	defer file.Close()
	size, err := io.Copy(file, c.source)
	if err == nil {
		err = errors.Join(atomicfile.Sync(file), atomicfile.SyncPath(c.dir))
	}
	if errors.Is(err, syscall.ENOSPC) {
		return nil, rpc.Errorf(rpc.InvalidRequest,
			"--bootstrap-from: the snapshot doesn't fit on the disk; free space, or choose another --data-dir: %w", err)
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

// drop deletes the copy, if there is one.
func (c snapshotCopy) drop() error {
	if err := atomicfile.Remove(restore.CutOffPath(BootstrapPath(c.dir))); err != nil {
		return err
	}
	err := os.Remove(BootstrapPath(c.dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return errors.Join(err, atomicfile.SyncPath(c.dir))
}

// exists reports whether the copy has yet to be restored.
func (c snapshotCopy) exists() bool {
	_, err := os.Stat(BootstrapPath(c.dir))
	return err == nil
}

// bootstrap restores the copy, if there is one, once the node has joined. It returns when ctx ends.
func (n *node) bootstrap(ctx context.Context, joined <-chan struct{}) error {
	select {
	case <-joined:
		restore.Bootstrap{
			Path: BootstrapPath(n.cfg.DataDir), NodeID: n.id, Socket: rpc.SocketPath(n.cfg.DataDir), Room: n.budget.ForRecovery,
			Source: n.cfg.SnapshotContents, NewIdentity: n.cfg.hasNewIdentity(), Failed: n.operator.BootstrapFailed, Log: n.cfg.Log,
		}.Run(ctx)
		<-ctx.Done()
	case <-ctx.Done():
	}
	return nil
}
