package fact

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Index holds at most one record per instance and finds it by ID, name and node. It is not safe for
// concurrent use.
type Index struct {
	byID   map[string]*pb.Instance
	byName map[string]map[string]struct{} // name → ids
	byNode map[string]map[string]struct{} // node id → ids
	acting map[string]map[string]struct{} // name → ids of the instances that act for it
	count  map[pb.InstanceStatus]int
	usage  map[string]Usage          // node id → usage by live instances
	memory map[string]*MemorySum     // node id → memory of live instances
	spread map[string]map[string]int // name → node id → live instances
	routed map[string]struct{}       // ids of live instances that serve HTTP requests or replace others

	// OnRouted is called when the record of an instance that serves HTTP requests or replaces others
	// was added or removed. It may be nil.
	OnRouted func()
}

// Usage is the sum of what the live instances of a node need.
type Usage struct {
	Instances int
	Memory    uint64 // sum of the memory limits, in bytes
	CPU       uint64 // sum of the CPU shares, in millicores
}

// NewIndex returns an empty index.
func NewIndex() *Index {
	return &Index{
		byID:   map[string]*pb.Instance{},
		byName: map[string]map[string]struct{}{},
		byNode: map[string]map[string]struct{}{},
		acting: map[string]map[string]struct{}{},
		count:  map[pb.InstanceStatus]int{},
		usage:  map[string]Usage{},
		memory: map[string]*MemorySum{},
		spread: map[string]map[string]int{},
		routed: map[string]struct{}{},
	}
}

// Put merges a record into the index. It reports whether the index changed.
func (x *Index) Put(i *pb.Instance) bool {
	old, known := x.byID[i.GetInstanceId()]
	if known {
		if old == i || Merge(old, i) == old {
			return false
		}
		x.unlink(old)
	}
	x.byID[i.GetInstanceId()] = i
	x.link(i)
	return true
}

// Remove removes an instance if its record is from the given node. One node can't remove the
// instances of another.
func (x *Index) Remove(id, nodeID string) {
	if i, ok := x.byID[id]; ok && i.GetNodeId() == nodeID {
		x.unlink(i)
		delete(x.byID, id)
	}
}

// RemoveNode removes the instances of a node and returns them.
func (x *Index) RemoveNode(nodeID string) []*pb.Instance {
	gone := x.OnNode(nodeID)
	for _, i := range gone {
		x.Remove(i.GetInstanceId(), nodeID)
	}
	return gone
}

// Get returns the record of an instance, or nil.
func (x *Index) Get(id string) *pb.Instance { return x.byID[id] }

// Len returns the number of records.
func (x *Index) Len() int { return len(x.byID) }

// All returns all records in no particular order.
func (x *Index) All() []*pb.Instance {
	all := make([]*pb.Instance, 0, len(x.byID))
	for _, i := range x.byID {
		all = append(all, i)
	}
	return all
}

// Named returns the records with a name, in no particular order.
func (x *Index) Named(name string) []*pb.Instance { return x.collect(x.byName[name]) }

// ActingFor returns the records of the commands that use the data of the instances with a name.
func (x *Index) ActingFor(name string) []*pb.Instance { return x.collect(x.acting[name]) }

// OnNode returns the records of a node, in no particular order.
func (x *Index) OnNode(nodeID string) []*pb.Instance { return x.collect(x.byNode[nodeID]) }

// Routed returns the records of live instances that serve HTTP requests or replace others, in no
// particular order.
func (x *Index) Routed() []*pb.Instance { return x.collect(x.routed) }

// Usage returns the sum of what the live instances of a node need.
func (x *Index) Usage(nodeID string) Usage { return x.usage[nodeID] }

// Memory returns the memory of a node's live instances, or nil if it has none. It changes with the
// index.
func (x *Index) Memory(nodeID string) *MemorySum { return x.memory[nodeID] }

// Spread returns the number of live instances with a name on each node. Nodes without any are
// omitted.
func (x *Index) Spread(name string) map[string]int { return maps.Clone(x.spread[name]) }

// CountByStatus returns the number of records with each status. Statuses without records are
// omitted.
func (x *Index) CountByStatus() map[pb.InstanceStatus]int {
	counts := make(map[pb.InstanceStatus]int, len(x.count))
	for s, n := range x.count {
		if n > 0 {
			counts[s] = n
		}
	}
	return counts
}

// NotFoundError is returned if no instance matches a reference.
type NotFoundError struct{ Ref string }

func (e *NotFoundError) Error() string {
	return fmt.Sprintf("no instance has the ID or name %q; see wasmatrix ps -a", e.Ref)
}

// AmbiguousError is returned if several instances match a reference, but only one may.
type AmbiguousError struct {
	Ref   string
	Count int
	// Some of the matching IDs.
	IDs []string
}

func (e *AmbiguousError) Error() string {
	return fmt.Sprintf("%q matches %d instances (%s …); use an ID or a longer prefix", e.Ref, e.Count, strings.Join(e.IDs, ", "))
}

// Resolve returns the instance that a reference identifies. The reference may be an ID, a name that
// only one instance has, or a unique prefix of an ID. Live instances take precedence over ended
// ones with the same name. The error is a [*NotFoundError] or an [*AmbiguousError].
func (x *Index) Resolve(ref string) (*pb.Instance, error) {
	if i := x.byID[ref]; i != nil {
		return i, nil
	}
	found := x.Named(ref)
	if live := liveOnly(found); len(live) > 0 {
		found = live
	}
	if len(found) == 0 {
		found = x.withPrefix(ref)
	}
	return one(ref, found)
}

// ResolveAll returns the instance with this ID or unique prefix, or all instances with this name.
// It returns the same errors as [Index.Resolve].
func (x *Index) ResolveAll(ref string) ([]*pb.Instance, error) {
	if i := x.byID[ref]; i != nil {
		return []*pb.Instance{i}, nil
	}
	if named := x.Named(ref); len(named) > 0 {
		return named, nil
	}
	i, err := one(ref, x.withPrefix(ref))
	if err != nil {
		return nil, err
	}
	return []*pb.Instance{i}, nil
}

func one(ref string, found []*pb.Instance) (*pb.Instance, error) {
	switch len(found) {
	case 0:
		return nil, &NotFoundError{Ref: ref}
	case 1:
		return found[0], nil
	}
	ids := make([]string, 0, len(found))
	for _, i := range found {
		ids = append(ids, i.GetInstanceId())
	}
	slices.Sort(ids)
	return nil, &AmbiguousError{Ref: ref, Count: len(ids), IDs: ids[:min(3, len(ids))]}
}

// withPrefix returns the instances whose ID has a prefix. It scans all records, which is fast
// enough for commands that people type.
func (x *Index) withPrefix(prefix string) []*pb.Instance {
	if len(prefix) < 4 { // a typo must not stop the wrong instance
		return nil
	}
	var found []*pb.Instance
	for id, i := range x.byID {
		if strings.HasPrefix(id, prefix) {
			found = append(found, i)
		}
	}
	return found
}

func liveOnly(all []*pb.Instance) []*pb.Instance {
	return slices.DeleteFunc(slices.Clone(all), func(i *pb.Instance) bool { return !Live(i.GetStatus()) })
}

func (x *Index) collect(ids map[string]struct{}) []*pb.Instance {
	found := make([]*pb.Instance, 0, len(ids))
	for id := range ids {
		found = append(found, x.byID[id])
	}
	return found
}

func (x *Index) link(i *pb.Instance) {
	link(x.byName, i.GetSpec().GetName(), i.GetInstanceId())
	link(x.byNode, i.GetNodeId(), i.GetInstanceId())
	if name := i.GetSpec().GetActsFor(); name != "" {
		link(x.acting, name, i.GetInstanceId())
	}
	x.count[i.GetStatus()]++
	x.charge(i, 1)
	if (ServesHTTP(i.GetSpec()) || len(i.GetSpec().GetReplaces()) > 0) && Live(i.GetStatus()) {
		x.routed[i.GetInstanceId()] = struct{}{}
		x.changedRoutes()
	}
}

func (x *Index) unlink(i *pb.Instance) {
	unlink(x.byName, i.GetSpec().GetName(), i.GetInstanceId())
	unlink(x.byNode, i.GetNodeId(), i.GetInstanceId())
	if name := i.GetSpec().GetActsFor(); name != "" {
		unlink(x.acting, name, i.GetInstanceId())
	}
	x.count[i.GetStatus()]--
	x.charge(i, -1)
	if _, routed := x.routed[i.GetInstanceId()]; routed {
		delete(x.routed, i.GetInstanceId())
		x.changedRoutes()
	}
}

func (x *Index) changedRoutes() {
	if x.OnRouted != nil {
		x.OnRouted()
	}
}

// charge adds a live instance to its node's usage, or removes it if n is -1.
func (x *Index) charge(i *pb.Instance, n int) {
	if !Live(i.GetStatus()) {
		return
	}
	name, node := i.GetSpec().GetName(), i.GetNodeId()
	u := x.usage[node]
	u.Instances += n
	u.Memory += uint64(n) * HeldMemory(i.GetSpec()) // wraps to a subtraction for -1
	u.CPU += uint64(n) * uint64(i.GetSpec().GetCpuMillicores())
	x.usage[node] = u
	if x.memory[node] == nil {
		x.memory[node] = &MemorySum{}
	}
	if x.memory[node].Add(i, n); u.Instances == 0 {
		delete(x.memory, node)
	}
	if x.spread[name] == nil {
		x.spread[name] = map[string]int{}
	}
	x.spread[name][node] += n
	if x.spread[name][node] == 0 {
		delete(x.spread[name], node)
	}
	if len(x.spread[name]) == 0 {
		delete(x.spread, name)
	}
}

func link(m map[string]map[string]struct{}, key, id string) {
	ids, ok := m[key]
	if !ok {
		ids = map[string]struct{}{}
		m[key] = ids
	}
	ids[id] = struct{}{}
}

func unlink(m map[string]map[string]struct{}, key, id string) {
	delete(m[key], id)
	if len(m[key]) == 0 {
		delete(m, key)
	}
}
