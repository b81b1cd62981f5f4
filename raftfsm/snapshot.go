package raftfsm

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// snapshotFormat has a Metadata message as its body. The limit is far more than clusters need.
var snapshotFormat = atomicfile.Envelope{Magic: "wasmatrix-meta-1", Limit: 256 << 20}

// Snapshot returns a copy of the current state.
func (f *FSM) Snapshot() (raft.FSMSnapshot, error) { return snapshot{f.Metadata()}, nil }

// Restore replaces the state with a snapshot. A damaged snapshot changes nothing.
func (f *FSM) Restore(r io.ReadCloser) error {
	m, err := decode(r)
	if err = errors.Join(err, r.Close()); err != nil {
		return fmt.Errorf("restore the metadata: %w", err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.resetLocked(m)
	f.applied = 0
	f.wakeLocked()
	return nil
}

// Digest returns a hash of the state, and the index of the last command in it. The index is 0 if it
// isn't known.
func (f *FSM) Digest() (digest []byte, index uint64) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	raw, err := encode(f.metadataLocked())
	if err != nil {
		return nil, 0 // a snapshot reports that
	}
	sum := sha256.Sum256(raw)
	return sum[:], f.applied
}

func (f *FSM) resetLocked(m *pb.Metadata) {
	f.clusterID = m.GetClusterId()
	f.nodes = make(map[string]*pb.Node, len(m.GetNodes()))
	for _, n := range m.GetNodes() {
		f.nodes[n.GetNodeId()] = n
	}
	f.providers = make(map[string]*pb.Provider, len(m.GetProviders()))
	for _, p := range m.GetProviders() {
		f.providers[p.GetProviderId()] = p
	}
	f.security = m.GetSecurity()
	f.settings, f.records = map[string]string{}, map[*kind]map[string]func() proto.Message{}
	for key, value := range m.GetSettings() {
		f.setLocked(key, value)
	}
}

type snapshot struct{ metadata *pb.Metadata }

// Persist writes the snapshot.
func (s snapshot) Persist(sink raft.SnapshotSink) error {
	raw, err := encode(s.metadata)
	if err == nil {
		_, err = sink.Write(raw)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("write the metadata: %w", err), sink.Cancel())
	}
	return sink.Close()
}

// Release does nothing: the snapshot is a copy.
func (snapshot) Release() {}

func encode(m *pb.Metadata) ([]byte, error) {
	body, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	return snapshotFormat.Seal(body), err
}

func decode(r io.Reader) (*pb.Metadata, error) {
	body, err := snapshotFormat.Open(r)
	if err != nil {
		return nil, err
	}
	m := &pb.Metadata{}
	if err := proto.Unmarshal(body, m); err != nil {
		return nil, fmt.Errorf("decode the body: %w", err)
	}
	return m, nil
}
