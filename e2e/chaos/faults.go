package chaos

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// injectors inject each kind of fault.
var injectors = map[Kind]Injector{
	Kill:      kill{},
	Pause:     pause{},
	PowerLoss: powerLoss{},
	CutHalves: cut{},
	CutOne:    cut{},
	CutLeader: cut{},
	CutOneWay: cutOneWay{},
	CutPairs:  cutPairs{},
	BlockUDP:  blockUDP{},
	Slow:      slow{},
	Narrow:    slow{},
	DropLarge: slow{},
	FullDisk:  fullDisk{},
	HangDisk:  spoilDisk{},
	LockDisk:  spoilDisk{},
	ClockStep: clockStep{},
	Rotate:    rotate{},
	Renew:     renew{},
	Rollback:  rollback{},

	KillInUpdate: killInUpdate{},
	Hunt:         hunt{},

	Terminate: terminate{},
	Wipe:      wipe{},
	Delete:    damage{},
	Flip:      damage{},
	Truncate:  damage{},
}

type kill struct{}

// Inject kills a running node, and restarts it later.
func (kill) Inject(n *nemesis, f Fault, nodes []*rig.Node) ([]*rig.Node, []step) {
	node := n.free(nodes)
	if node == nil {
		return nil, nil
	}
	node.Kill()
	n.down[node] = true
	return []*rig.Node{node}, []step{{f.Lasts, func() {
		if !node.Runs() {
			n.start(node)
		}
	}}}
}

type rollback struct{}

// Inject copies the data of a node while it is down, and restores the copy later.
func (rollback) Inject(n *nemesis, f Fault, nodes []*rig.Node) ([]*rig.Node, []step) {
	node := n.free(nodes)
	if node == nil {
		return nil, nil
	}
	older := node.DataDir + ".older"
	node.Kill()
	err := os.Remove(filepath.Join(node.DataDir, "node.sock")) // CopyFS rejects it
	if errors.Is(err, os.ErrNotExist) {
		err = nil
	}
	if err = errors.Join(err, os.CopyFS(older, os.DirFS(node.DataDir))); err != nil {
		n.field.t.Errorf("copy the data of %s: %v", node.Name, err)
	}
	node.Restart()
	return []*rig.Node{node}, []step{{f.Lasts, func() {
		node.Kill()
		if err := errors.Join(erase(node), os.CopyFS(node.DataDir, os.DirFS(older)), os.RemoveAll(older)); err != nil {
			n.field.t.Errorf("restore the older data of %s: %v", node.Name, err)
		}
		if node.Disk != nil {
			node.Disk.Sync()
		}
		node.Restart()
	}}}
}

type pause struct{}

// Inject freezes a running node, and resumes it later.
func (pause) Inject(n *nemesis, f Fault, nodes []*rig.Node) ([]*rig.Node, []step) {
	node := n.free(nodes)
	if node == nil {
		return nil, nil
	}
	node.Pause()
	n.down[node] = true
	return []*rig.Node{node}, []step{{f.Lasts, func() {
		node.Continue()
		delete(n.down, node)
	}}}
}

type powerLoss struct{}

// lastMoment is how long syncs hang before the power fails, so that writes are in flight.
const lastMoment = 100 * time.Millisecond

// Inject kills all nodes, and restarts each at its planned time. About half of the disks lose all
// that wasn't synced, and the others a random part.
func (powerLoss) Inject(n *nemesis, f Fault, nodes []*rig.Node) ([]*rig.Node, []step) {
	for _, node := range nodes {
		if node.Disk != nil {
			node.Disk.Break(rig.SyncsHang)
		}
	}
	<-time.After(lastMoment)
	for _, node := range nodes {
		node.Signal(syscall.SIGKILL) // signal all nodes before waiting for the first
	}
	var undo []step
	for i, node := range nodes {
		node.Kill()
		if node.Disk != nil {
			random := rand.New(rand.NewPCG(uint64(f.At), uint64(i)))
			node.Disk.LosePower(random.Uint64N(2) * random.Uint64())
		}
		n.down[node] = true
		undo = append(undo, step{f.Starts[i], func() {
			node.Restart()
			delete(n.down, node)
		}})
	}
	return nodes, undo
}

type cut struct{}

// Inject isolates the nodes from all others.
func (cut) Inject(n *nemesis, f Fault, nodes []*rig.Node) ([]*rig.Node, []step) {
	n.wires.Cut(nodes, n.others(nodes))
	return nodes, []step{{f.Lasts, n.wires.Heal}}
}

type cutOneWay struct{}

// Inject drops packets from the nodes to the others, or in the other direction.
func (cutOneWay) Inject(n *nemesis, f Fault, nodes []*rig.Node) ([]*rig.Node, []step) {
	from, to := nodes, n.others(nodes)
	if f.Inward {
		from, to = to, from
	}
	n.wires.CutOneWay(from, to)
	return nodes, []step{{f.Lasts, n.wires.Heal}}
}

type blockUDP struct{}

// Inject drops the UDP packets to the nodes.
func (blockUDP) Inject(n *nemesis, f Fault, nodes []*rig.Node) ([]*rig.Node, []step) {
	for _, node := range nodes {
		n.wires.BlockUDP(rig.Host{IP: node.IP})
	}
	return nodes, []step{{f.Lasts, n.wires.Heal}}
}

type cutPairs struct{}

// Inject cuts the connection between the nodes of each pair.
func (cutPairs) Inject(n *nemesis, f Fault, _ []*rig.Node) ([]*rig.Node, []step) {
	var struck []*rig.Node
	for _, p := range f.Pairs {
		a, b := n.field.nodes[p[0]], n.field.nodes[p[1]]
		n.wires.Cut([]*rig.Node{a}, []*rig.Node{b})
		struck = append(struck, a, b)
	}
	return struck, []step{{f.Lasts, n.wires.Heal}}
}

type rotate struct{}

// joinsWithin limits how long other faults wait for a new node to get its certificate.
const joinsWithin = 30 * time.Second

// Inject replaces the join token, and revokes a running node. Its host returns as a new node,
// without data.
func (rotate) Inject(n *nemesis, _ Fault, nodes []*rig.Node) ([]*rig.Node, []step) {
	ctx, cancel := context.WithTimeout(context.Background(), joinsWithin)
	defer cancel()
	// The data of another voter may not be lost before the last one was replaced.
	if err := errors.Join(n.field.one(ctx), n.field.replaced(ctx)); err != nil {
		n.field.logf("  rotate: %v", err)
		return nil, nil
	}
	leader := n.field.leader(ctx, n.down)
	node := n.fresh(FullDisk, slices.DeleteFunc(slices.Clone(nodes), func(other *rig.Node) bool { return other == leader }))
	if leader == nil || node == nil {
		return nil, nil
	}
	access := pb.NewAccessServiceClient(n.field.links[leader].conn)
	joins, err := access.GetJoinToken(ctx, &pb.GetJoinTokenRequest{Role: "voter", Rotate: true})
	if err != nil { // it may have lost its leadership
		n.field.logf("  rotate: %v", err)
		return nil, nil
	}
	if _, err := access.RevokeNode(ctx, &pb.RevokeNodeRequest{Node: node.Name}); err != nil {
		n.field.logf("  rotate: %v", err) // it may be revoked nevertheless, so replace it
	}
	node.Kill()
	if err := erase(node); err != nil {
		n.field.t.Errorf("erase the data of %s: %v", node.Name, err)
	}
	node.Start("--join", leader.IP, "--join-token", joins.GetToken())
	// With a certificate, it doesn't need the token, which may change again.
	err = poll(ctx, joinsWithin, func() error {
		_, err := node.Identity()
		return err
	})
	if err != nil {
		n.field.logf("  rotate: %s has no certificate yet: %v", node.Name, err)
	}
	return []*rig.Node{node}, nil
}

// erase deletes the data of a stopped node, but not the directory, which may be a mount point.
func erase(node *rig.Node) error {
	entries, err := os.ReadDir(node.DataDir)
	for _, e := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(node.DataDir, e.Name())))
	}
	return err
}

const (
	// renewAfter is the age at which nodes renew their certificates.
	renewAfter = 10 * 24 * time.Hour
	// renewSoon is long enough for most nodes to start before they renew.
	renewSoon = 5 * time.Second
)

type renew struct{}

// Inject kills a running node, makes its certificate older, and restarts it.
func (renew) Inject(n *nemesis, _ Fault, nodes []*rig.Node) ([]*rig.Node, []step) {
	node := n.free(nodes)
	if node == nil {
		return nil, nil
	}
	node.Kill()
	n.down[node] = true
	defer n.start(node)
	var errs []error
	for _, voter := range n.field.nodes { // not all of them have voted
		err := node.Certify(voter, time.Now().Add(renewSoon-renewAfter), false)
		if err == nil {
			return []*rig.Node{node}, nil
		}
		errs = append(errs, err)
	}
	n.field.logf("  renew: %v", errors.Join(errs...)) // the disk may be full
	return nil, nil
}
