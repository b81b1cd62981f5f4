package node

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/wasmatrix/wasmatrix/agent/modulestore"
	"github.com/wasmatrix/wasmatrix/backup"
	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/ingress/autotls"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	blobreplica "github.com/wasmatrix/wasmatrix/store/blob/replica"
	"github.com/wasmatrix/wasmatrix/store/kv/replica"
)

// openBackups creates what writes the continuous backup while this node leads.
func (n *node) openBackups(context.Context) error {
	from := backupSources{n.cfg.NodeName, n.cfg.Version, n.cluster, n.fsm, n.store, n.replicas, n.databases, n.blobs}
	n.backups = backup.New(backup.Config{
		NodeName: n.cfg.NodeName, Cluster: n.cluster, Metadata: n.fsm, Event: n.agent.RecordEvent, Unneeded: n.cfg.Development,
		OnlyCertificates: func() bool { return n.cfg.ACME.Email != "" && n.replicas.HasOnly(autotls.Provider) },
		Sources: backup.Sources{
			Leads: n.cluster.VerifyLeader, Snapshot: from.snapshot, Changed: n.fsm.Changed, Keys: from.keys,
			Databases: from.databases, Module: from.module, Blob: from.blob, Erased: from.erased,
			Now: n.replicas.Now, Clock: n.clock, Log: n.cfg.Log, DataDir: n.cfg.DataDir, UnderSystemd: n.cfg.Pulse.Every > 0,
		},
	})
	return n.metrics.Register(n.backups)
}

// unsaved returns the start and the size limit of the history that the backup still needs.
func (n *node) unsaved(used int64) (since time.Time, room int64) {
	since, exists := backup.Unsaved(n.fsm)
	if !exists {
		return since, 0
	}
	return since, n.budget.ForUnsaved(used)
}

// backupSources reads a node's copies for the backup.
type backupSources struct {
	nodeName, version string

	cluster  *cluster.Cluster
	fsm      *raftfsm.FSM
	store    *modulestore.Store
	replicas *replica.Group
	sql      backup.Databases
	blobs    *blobreplica.Engine
}

func (b backupSources) snapshot() *pb.Snapshot {
	st := b.cluster.RaftState()
	return &pb.Snapshot{
		Version: 1, ClusterId: b.fsm.ClusterID(), Index: st.AppliedIndex, Term: st.Term, TakenBy: b.nodeName,
		BinaryVersion: b.version, Metadata: b.fsm.Backup(), Apps: b.fsm.Apps(),
	}
}

func (b backupSources) keys(ctx context.Context) (none backup.KeyView, _ error) {
	if b.fsm.Setting(raftfsm.SettingReplicas) == "" {
		return none, nil
	}
	view, err := b.replicas.View(ctx)
	if err != nil {
		return nil, err
	}
	return view, nil
}

func (b backupSources) module(hash string) (io.ReadCloser, error) {
	f, _, err := b.store.OpenVerified(modulestore.Hash(hash))
	if err != nil {
		return nil, err
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil { // it was read to its end
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (b backupSources) blob(ctx context.Context, info *pb.BlobInfo) (io.ReadCloser, error) {
	content, err := b.blobs.OpenContent(ctx, info)
	if err != nil {
		return nil, err
	}
	return content, nil
}

func (b backupSources) erased() (last time.Time) {
	if all := b.fsm.Erasures().GetAll(); len(all) > 0 {
		last = all[len(all)-1].GetUntil().AsTime()
	}
	return last
}

func (b backupSources) databases() backup.Databases {
	if b.fsm.Setting(raftfsm.SettingDatabases) == "" {
		return nil
	}
	return b.sql
}
