package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"sync"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

// peerFile stores the gossip addresses of known nodes across restarts.
type peerFile struct {
	path    string
	writing sync.Mutex // held during an update; gossip reads the peers, and must not wait for the disk

	mu    sync.Mutex        // guards peers
	peers map[string]string // node id → gossip address
}

func openPeerFile(path string) (*peerFile, error) {
	p := &peerFile{path: path, peers: map[string]string{}}
	raw, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return p, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the known nodes: %w", err)
	}
	if err := json.Unmarshal(raw, &p.peers); err != nil {
		return nil, fmt.Errorf("%s is damaged: %w; remove it and restart with --join", path, err)
	}
	if p.peers == nil { // JSON's null
		p.peers = map[string]string{}
	}
	maps.DeleteFunc(p.peers, func(id, _ string) bool { return !isID(id) })
	return p, nil
}

func (p *peerFile) addresses() map[string]string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.peers)
}

func (p *peerFile) has(nodeID string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, known := p.peers[nodeID]
	return known
}

// update adds nodes, removes those that left, and writes the file if anything changed.
func (p *peerFile) update(now map[string]string, left []string) error {
	p.writing.Lock()
	defer p.writing.Unlock()
	next := p.addresses()
	maps.Copy(next, now)
	for _, id := range left {
		delete(next, id)
	}
	if maps.Equal(next, p.addresses()) {
		return nil
	}
	raw, err := json.MarshalIndent(next, "", "  ")
	if err != nil {
		return err
	}
	if err := atomicfile.Write(p.path, raw); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.peers = next
	return nil
}
