package raftfsm

import (
	"errors"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestRestoreKeepsNodesAndEpochs(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f := New()
		for _, cmd := range rapid.SliceOfN(commands(), 0, 20).Draw(t, "commands") {
			_ = apply(t, f, cmd) // rejected commands change nothing
		}
		before, saved := f.Metadata(), states().Draw(t, "saved")
		cmd := &pb.Command{Op: &pb.Command_RestoreMetadata{RestoreMetadata: &pb.RestoreMetadata{Metadata: saved}}}
		if err := apply(t, f, cmd); err != nil {
			if !proto.Equal(before, f.Metadata()) {
				t.Fatalf("rejected with %v, but the state changed", err)
			}
			return
		}
		for _, n := range before.GetNodes() {
			now, ok := f.Node(n.GetNodeId())
			if !ok || now.GetEpoch() < n.GetEpoch() || now.GetState() != n.GetState() || now.GetName() != n.GetName() {
				t.Fatalf("node %v became %v", n, now)
			}
		}
		for _, n := range saved.GetNodes() {
			if now, ok := f.Node(n.GetNodeId()); ok && now.GetEpoch() < n.GetEpoch() {
				t.Fatalf("node %v has a lower epoch than in the saved state: %v", now, n)
			}
		}
		once := f.Metadata()
		if err := apply(t, f, cmd); err != nil || !proto.Equal(once, f.Metadata()) {
			t.Fatalf("repeating the restore: %v, and\n%v\nbecame\n%v", err, once, f.Metadata())
		}
		if len(once.GetProviders()) != len(saved.GetProviders()) || once.GetSettings()["k"] != saved.GetSettings()["k"] {
			t.Fatalf("providers and settings differ from the saved ones: %v", once)
		}
	})
}

func TestRestoreRejectsAnotherCluster(t *testing.T) {
	f := New()
	found := &pb.Command{Op: &pb.Command_FoundCluster{FoundCluster: &pb.FoundCluster{ClusterId: "ours"}}}
	if err := apply(t, f, found); err != nil {
		t.Fatal(err)
	}
	saved := &pb.RestoreMetadata{Metadata: &pb.Metadata{ClusterId: "theirs"}}
	restore := &pb.Command{Op: &pb.Command_RestoreMetadata{RestoreMetadata: saved}}
	var foreign *ForeignClusterError
	if err := apply(t, f, restore); !errors.As(err, &foreign) {
		t.Fatalf("got %v", err)
	}
}

func TestRestoreSkipsNodesWhoseNameIsTaken(t *testing.T) {
	now := &pb.Metadata{Nodes: []*pb.Node{{NodeId: "new", Name: "b3"}}}
	saved := &pb.Metadata{ClusterId: "c", Nodes: []*pb.Node{
		{NodeId: "old", Name: "b3", Epoch: 2}, {NodeId: "away", Name: "b4", Epoch: 3},
	}}
	r, err := Merge(now, saved)
	if err != nil || len(r.Metadata.GetNodes()) != 2 || !slices.Equal(r.Added, []string{"b4"}) {
		t.Fatalf("%+v, %v", r, err)
	}
}

// If a node without metadata founded the quorum, the quorum knows no epochs, but the nodes do.
func TestRegistrationRestoresTheEpoch(t *testing.T) {
	f := New()
	put := func(epoch uint64) uint64 {
		node := &pb.Node{NodeId: "1", Name: "a", Epoch: epoch}
		if err := apply(t, f, &pb.Command{Op: &pb.Command_PutNode{PutNode: &pb.PutNode{Node: node}}}); err != nil {
			t.Fatal(err)
		}
		n, _ := f.Node("1")
		return n.GetEpoch()
	}
	for _, step := range []struct{ said, want uint64 }{{4, 4}, {2, 4}, {0, 4}, {5, 5}} {
		if got := put(step.said); got != step.want {
			t.Errorf("after a registration with epoch %d the epoch is %d, want %d", step.said, got, step.want)
		}
	}
}

func TestRegistrationClearsGivenUp(t *testing.T) {
	f := New()
	for _, cmd := range []*pb.Command{
		{Op: &pb.Command_PutNode{PutNode: &pb.PutNode{Node: &pb.Node{NodeId: "1", Name: "a"}}}},
		{Op: &pb.Command_GiveUpNode{GiveUpNode: &pb.GiveUpNode{NodeId: "1"}}},
	} {
		if err := apply(t, f, cmd); err != nil {
			t.Fatal(err)
		}
	}
	if n, _ := f.Node("1"); !n.GetGivenUp() {
		t.Fatalf("%v is not given up", n)
	}
	back := &pb.Command{Op: &pb.Command_PutNode{PutNode: &pb.PutNode{Node: &pb.Node{NodeId: "1", Name: "a", GivenUp: true}}}}
	if err := apply(t, f, back); err != nil {
		t.Fatal(err)
	}
	if n, _ := f.Node("1"); n.GetGivenUp() {
		t.Fatalf("%v is still given up", n)
	}
}

func TestRestoreKeepsTheClusterName(t *testing.T) {
	f := New()
	if name := f.ClusterName(); name != "wasmatrix" {
		t.Errorf("the default name is %q", name)
	}
	for _, c := range []struct{ now, saved, want string }{
		{"paris", "", "paris"}, {"paris", "rome", "paris"}, {"", "rome", "rome"}, {"", "", ""},
	} {
		r, err := Merge(named(c.now), named(c.saved))
		if got := r.Metadata.GetSettings()[SettingClusterName]; err != nil || got != c.want {
			t.Errorf("%q restored over %q is %q, %v", c.saved, c.now, got, err)
		}
	}
}

func named(name string) *pb.Metadata {
	m := &pb.Metadata{ClusterId: "c"}
	if name != "" {
		m.Settings = map[string]string{SettingClusterName: name}
	}
	return m
}

// Otherwise two foundings could have the same generation and form two groups.
func TestRestoreKeepsTheNewestFoundingOfTheReplicas(t *testing.T) {
	saved := &pb.Metadata{ClusterId: "c", Settings: map[string]string{SettingReplicas: "1/old", "k": "then"}}
	now := &pb.Metadata{ClusterId: "c", Settings: map[string]string{SettingReplicas: "2/new", "k": "now"}}
	for _, one := range []struct {
		now  *pb.Metadata
		want string
	}{{now, "2/new"}, {&pb.Metadata{ClusterId: "c"}, "1/old"}} {
		r, err := Merge(one.now, saved)
		if err != nil || r.Metadata.GetSettings()[SettingReplicas] != one.want || r.Metadata.GetSettings()["k"] != "then" {
			t.Errorf("restored over %v it is %v, %v", one.now.GetSettings(), r.Metadata.GetSettings(), err)
		}
	}
}

// Without the list, the leader would adopt whatever the nodes report. With an older one, instances
// would lose their secrets.
func TestRestoreKeepsTheAdoptedInstances(t *testing.T) {
	for _, one := range []struct{ now, saved string }{{"1:now", "1:then"}, {"1:now", ""}, {"", "1:then"}} {
		with := func(list string) *pb.Metadata {
			m := &pb.Metadata{ClusterId: "c", Settings: map[string]string{}}
			if list != "" {
				m.Settings[SettingAdopted] = list
			}
			return m
		}
		now, saved := with(one.now), with(one.saved)
		KeepCurrent(now, saved)
		if r, err := Merge(now, saved); err != nil || r.Metadata.GetSettings()[SettingAdopted] != one.now {
			t.Errorf("%+v: %v, %v", one, r.Metadata.GetSettings(), err)
		}
	}
}
