package chaos

import "github.com/wasmatrix/wasmatrix/e2e/rig"

// Faults that degrade a node without stopping it.

type slow struct{}

// Inject degrades the link of a node. All kinds of weather share a mark.
func (slow) Inject(n *nemesis, f Fault, nodes []*rig.Node) ([]*rig.Node, []step) {
	node := n.fresh(Slow, nodes)
	if node == nil {
		return nil, nil
	}
	restore := n.wires.Slow(node, f.Weather)
	n.struck[Slow][node] = true
	return []*rig.Node{node}, []step{{f.Lasts, func() {
		restore()
		delete(n.struck[Slow], node)
	}}}
}

type fullDisk struct{}

// Inject fills the disk of a node, and frees the space later.
func (fullDisk) Inject(n *nemesis, f Fault, nodes []*rig.Node) ([]*rig.Node, []step) {
	node := n.fresh(FullDisk, nodes)
	if node == nil {
		return nil, nil
	}
	disk := n.disks[node.Name]
	disk.Fill()
	n.struck[FullDisk][node] = true
	return []*rig.Node{node}, []step{{f.Lasts, func() {
		disk.Free()
		delete(n.struck[FullDisk], node)
		switch {
		case node.Runs():
		case n.down[node]: // it was killed meanwhile
			n.start(node)
		default: // it was starting, and could not write to its disk
			node.Restart()
		}
	}}}
}

type spoilDisk struct{}

// Inject makes the disk of a node hang or fail. This ends early if the node is killed. One process
// can have only one of these faults at a time, so they share a mark.
func (spoilDisk) Inject(n *nemesis, f Fault, nodes []*rig.Node) ([]*rig.Node, []step) {
	node := n.fresh(HangDisk, n.without(ClockStep, nodes))
	if node == nil {
		return nil, nil
	}
	repair, err := n.spoil(node, f.Kind)
	if err != nil {
		n.field.t.Errorf("%s of %s: %v", f.Kind, node.Name, err)
		return nil, nil
	}
	n.struck[HangDisk][node] = true
	return []*rig.Node{node}, []step{{f.Lasts, func() {
		repair()
		delete(n.struck[HangDisk], node)
		if !n.down[node] && !node.Runs() { // it was starting, and could not write to its disk
			node.Restart()
		}
	}}}
}

type clockStep struct{}

// Inject shifts the clock of a node, and restores it later. This ends early if the node is killed.
// A shifted clock makes system calls, in which a spoiled disk stops the threads. The clock's code
// then can't be replaced, so no node gets both faults.
func (clockStep) Inject(n *nemesis, f Fault, nodes []*rig.Node) ([]*rig.Node, []step) {
	node := n.fresh(ClockStep, n.without(HangDisk, nodes))
	if node == nil {
		return nil, nil
	}
	if err := n.step(node, f.Step); err != nil {
		n.field.t.Errorf("%v", err)
		return nil, nil
	}
	n.struck[ClockStep][node] = true
	return []*rig.Node{node}, []step{{f.Lasts, func() {
		delete(n.struck[ClockStep], node)
		if !node.Runs() {
			return
		}
		if err := n.step(node, 0); err != nil {
			n.field.t.Errorf("%v", err)
		}
	}}}
}
