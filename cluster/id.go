package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/internal/wake"
)

// idKeeper holds the cluster's id, and knows whether this node may still found a cluster.
type idKeeper struct {
	path string
	news chan struct{} // raised when the id becomes known
	log  *slog.Logger
	kept string // the id on disk; only keep uses it

	mu      sync.Mutex // guards the fields below
	id      string
	founded bool // this node has or had Raft state, a cluster id or, as a founder, peers
}

func openIDKeeper(path string, founded bool, news chan struct{}, log *slog.Logger) (*idKeeper, error) {
	raw, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("read the cluster's id: %w", err)
	}
	id := strings.TrimSpace(string(raw))
	if id != "" && !isID(id) {
		return nil, fmt.Errorf("%s is damaged (%q): remove it, and the node reads the cluster's id from its log or the other nodes",
			path, id)
	}
	return &idKeeper{path: path, news: news, log: log, kept: id, id: id, founded: founded}, nil
}

// get returns the cluster's id, or "" until this node knows it.
func (k *idKeeper) get() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.id
}

// learn sets the cluster's id if it isn't known yet. The id never changes.
func (k *idKeeper) learn(id string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.id != "" {
		return
	}
	k.id = id
	wake.Up(k.news)
}

// keep writes the cluster's id to disk. After a restart, this node can then reject other clusters
// before its log is replayed. Only [raftWatch.follow] calls it.
func (k *idKeeper) keep() {
	id := k.get()
	if id == "" || id == k.kept {
		return
	}
	if err := atomicfile.Write(k.path, []byte(id+"\n")); err != nil {
		k.log.Error("could not write the cluster's id to disk", "err", err)
		return
	}
	k.kept = id
}

// isFounded reports whether this node belongs to a cluster, and so must not found one.
func (k *idKeeper) isFounded() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.founded || k.id != ""
}

// markFounded records that this node belongs to a cluster, although it may not know the id yet.
func (k *idKeeper) markFounded() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.founded = true
}

// isID reports whether s is an id as nodes, clusters and quorums have it.
func isID(s string) bool {
	id, err := uuid.Parse(s)
	return err == nil && id.String() == s
}
