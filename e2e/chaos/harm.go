package chaos

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// Outages are the faults that overlap with DiskHarms and with each other. They destroy no data.
var Outages = []Kind{Kill, Terminate, Pause, CutOne, CutOneWay, CutPairs}

// DiskHarms are the faults that destroy data of a voter. Wipe strikes all groups, so it gets more
// rounds.
var DiskHarms = slices.Concat(
	slices.Repeat([]Harm{{Kind: Wipe}}, 5),
	Harms([]Kind{Delete}, false, AllKeys, AllDatabases, MetadataLog, MetadataSnapshots),
	Harms([]Kind{Delete}, true, AllKeys, AllDatabases),
	Harms([]Kind{Flip, Truncate}, false, raftFiles...),
	Harms([]Kind{Flip, Truncate}, true, raftFiles...),
	Harms([]Kind{Flip, Truncate}, true, KeyFiles), // a node creates them anew when it starts
	Harms([]Kind{Flip, Truncate, Delete}, false, DatabaseHistory, BlobFiles),
	Harms([]Kind{Flip, Truncate, Delete}, true, DatabaseHistory, BlobFiles),
)

var raftFiles = []Target{MetadataLog, MetadataSnapshots, KeysLog, KeysSnapshots, DatabasesLog, DatabaseFiles, DatabaseSnapshots}

// places has the patterns of each target's files and directories, within the data directory.
var places = map[Target][]string{
	MetadataLog:       {"raft.db"},
	MetadataSnapshots: {"snapshots"},
	AllKeys:           {"keys"},
	KeysLog:           {"keys/*/raft.db"},
	KeysSnapshots:     {"keys/*/snapshots"},
	AllDatabases:      {"databases"},
	KeyFiles:          {"keys/working"},
	DatabasesLog:      {"databases/*/log", "databases/*/raft.db"},
	DatabaseFiles:     {"databases/*/files"},
	DatabaseSnapshots: {"databases/*/manifest"},
	DatabaseHistory:   {"databases/*/history"},
	BlobFiles:         {"blobs/??"},
}

// leavesWithin limits how long a node may take to exit after SIGTERM.
const leavesWithin = 2 * time.Minute

type terminate struct{}

// Inject asks a running node to exit, and restarts it later.
func (terminate) Inject(n *nemesis, f Fault, nodes []*rig.Node) ([]*rig.Node, []step) {
	node := n.free(nodes)
	if node == nil {
		return nil, nil
	}
	node.Signal(syscall.SIGTERM)
	n.down[node] = true
	return []*rig.Node{node}, []step{{f.Lasts, func() {
		node.WaitExit(leavesWithin)
		n.start(node)
	}}}
}

type wipe struct{}

// Inject kills a node and erases its data. Its host returns later, as a new node.
func (wipe) Inject(n *nemesis, f Fault, nodes []*rig.Node) ([]*rig.Node, []step) {
	node := n.free(nodes)
	if node == nil {
		return nil, nil
	}
	node.Kill()
	n.down[node] = true
	if err := erase(node); err != nil {
		n.field.t.Errorf("erase the data of %s: %v", node.Name, err)
	}
	others := n.others([]*rig.Node{node})
	return []*rig.Node{node}, []step{{f.Lasts, func() {
		node.Start("--join", others[0].IP+","+others[1].IP)
		delete(n.down, node)
	}}}
}

type damage struct{}

// Inject deletes, changes or cuts files of a node.
func (damage) Inject(n *nemesis, f Fault, nodes []*rig.Node) (struck []*rig.Node, undo []step) {
	if f.Running {
		struck = nodes[:1]
	} else if struck, undo = (kill{}).Inject(n, f, nodes); struck == nil {
		return nil, nil
	}
	did, err := Damage(f, 0, pathsOf(struck[0], f.Target)...)
	if err != nil && !f.Running { // a running node may replace the file at any time
		n.field.t.Errorf("damage the %s of %s: %v", f.Target, struck[0].Name, err)
	}
	did = strings.ReplaceAll(did, struck[0].DataDir+"/", "")
	n.field.logf("  %s %s: %s", time.Now().Format("15:04:05.000"), struck[0].Name, did)
	return struck, undo
}

func pathsOf(n *rig.Node, target Target) (paths []string) {
	for _, pattern := range places[target] {
		found, _ := filepath.Glob(filepath.Join(n.DataDir, pattern)) // the patterns are valid
		paths = append(paths, found...)
	}
	return paths
}

// Damage carries out a fault of the kind Delete, Flip or Truncate on files and directories, and
// says what it did. The damage begins at least spare bytes before the end of a file.
func Damage(f Fault, spare int, paths ...string) (did string, err error) {
	if f.Kind == Delete {
		for _, path := range paths {
			err = errors.Join(err, os.RemoveAll(path))
		}
		return fmt.Sprint("deleted ", paths), err
	}
	random := rand.New(rand.NewPCG(f.Spot, 0))
	path := pickFile(random, paths)
	if path == "" {
		return fmt.Sprintf("%s has no files yet", f.Target), nil
	}
	content, err := os.ReadFile(path)
	if err != nil || len(content) <= spare {
		return path + " has nothing to damage", err
	}
	if f.Kind == Truncate {
		size := pickByte(random, content[:len(content)-spare])
		return fmt.Sprintf("cut %s from %d to %d bytes", path, len(content), size), os.Truncate(path, size)
	}
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return "", err
	}
	offsets := make([]int64, 1<<random.IntN(5))
	for n := range offsets {
		offsets[n] = pickByte(random, content[:len(content)-spare])
		_, failed := file.WriteAt([]byte{content[offsets[n]] ^ 1<<random.IntN(8)}, offsets[n])
		err = errors.Join(err, failed)
	}
	return fmt.Sprintf("changed %s at %v of %d bytes", path, offsets, len(content)), errors.Join(err, file.Close())
}

// pickFile returns one of the files in paths that aren't empty, or "". Large ones are more likely.
func pickFile(random *rand.Rand, paths []string) (picked string) {
	var total int64
	for _, root := range paths {
		_ = filepath.WalkDir(root, func(path string, _ fs.DirEntry, _ error) error { // files may vanish meanwhile
			if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && info.Size() > 0 {
				weight := min(info.Size(), 64<<10) + 16<<10
				if total += weight; random.Int64N(total) < weight {
					picked = path
				}
			}
			return nil
		})
	}
	return picked
}

// pickByte returns an offset. It avoids zeros, since files are allocated in advance.
func pickByte(random *rand.Rand, content []byte) int64 {
	at := random.IntN(len(content))
	for try := 0; content[at] == 0 && try < 100_000; try++ {
		at = random.IntN(len(content))
	}
	return int64(at)
}
