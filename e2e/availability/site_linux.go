package availability

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Site is a cluster with apps, ready for a fault.
type Site struct {
	*rig.Cluster

	Network *rig.Network
	// Victim is n1, which gets the fault. Peer is n2, the other end of a broken link.
	Victim, Peer *rig.Node

	t rig.T
}

// Role assigns the leaders and the apps to nodes. Each role is named after what n1 does.
type Role struct {
	Name                            string
	Metadata, Keys, Databases, Apps string
}

// The roles of the victim. If it only leads or only runs apps, a broken link separates the apps
// from a leader. Objects always run on the database leader.
var (
	MetadataLeader = Role{"metadata-leader", "n1", "n3", "n3", "n2"}
	KeysLeader     = Role{"keys-leader", "n3", "n1", "n3", "n2"}
	DatabaseLeader = Role{"database-leader", "n3", "n3", "n1", "n2"}
	AppHost        = Role{"app-host", "n2", "n2", "n2", "n1"}
	Everything     = Role{"everything", "n1", "n1", "n1", "n1"}
	Bystander      = Role{"bystander", "n2", "n2", "n2", "n3"}

	Roles = []Role{MetadataLeader, KeysLeader, DatabaseLeader, AppHost, Everything, Bystander}
)

const (
	diskSize = 20 << 30
	// setUpWithin limits each step before the fault.
	setUpWithin = 2 * time.Minute
)

// NewSite forms a cluster on a network of three hosts, and deploys these apps of testdata. Scripts
// need [rig.Product.WithJavaScript]. It returns an error if this machine can't simulate the disks.
func NewSite(t rig.T, product rig.Product, network *rig.Network, role Role, apps ...string) (_ *Site, err error) {
	t.Helper()
	hosts := slices.Clone(network.Hosts())
	for i := range hosts {
		if hosts[i].Disk, err = rig.NewDisk(t, filepath.Join(t.TempDir(), "disk"), diskSize); err != nil {
			return nil, err
		}
	}
	root, err := rig.Root()
	if err != nil {
		t.Fatal(err)
	}
	testdata := filepath.Join(root, "e2e", "availability", "testdata")
	c := product.Precompiled(t, "deploy", "--yes", filepath.Join(testdata, "go")).FormOn(t, hosts)
	s := &Site{Cluster: c, Network: network, Victim: c.Get("n1"), Peer: c.Get("n2"), t: t}
	rig.Wait(t, "three voters", setUpWithin, func() error {
		status, err := s.Victim.TryStatus()
		return errors.Join(err, rig.Want("voters", len(status.Voters), 3))
	})
	s.deploy(c.Get(role.Apps), testdata, apps)
	rig.Wait(t, "the leaders to move", setUpWithin, func() error {
		return errors.Join(s.lead("metadata", role.Metadata), s.lead("keys", role.Keys), s.lead("databases", role.Databases))
	})
	rig.WaitReady(t, c.Nodes()...)
	rig.Wait(t, "the apps to run on "+role.Apps, setUpWithin, func() error {
		running, err := s.Victim.TryPS("--status", "running", "--node", role.Apps)
		want := len(apps)
		if slices.Contains(apps, "node") { // it has two copies
			want++
		}
		return errors.Join(err, rig.Want("instances", len(running), want))
	})
	return s, nil
}

// Others returns all nodes except one.
func (s *Site) Others(n *rig.Node) []*rig.Node {
	return slices.DeleteFunc(slices.Clone(s.Nodes()), func(other *rig.Node) bool { return other == n })
}

// deploy starts the apps on one node, without a constraint that would keep them there. An app with
// objects has an instance on each voter.
func (s *Site) deploy(home *rig.Node, dir string, apps []string) {
	for _, n := range s.Others(home) {
		home.JSON(new(any), "node", "drain", n.Name)
	}
	deploy := func(app string) {
		args := []string{"deploy", "--yes", "--timeout", setUpWithin.String()}
		if app == "wasi" {
			module, err := guest.BuildServer(context.Background(), true)
			if err != nil {
				s.t.Fatal(err)
			}
			args = append(args, "--set", "MODULE="+module)
		}
		home.JSON(new(any), append(args, filepath.Join(dir, app))...)
	}
	for _, app := range apps {
		if app != "object" {
			deploy(app)
		}
	}
	for _, n := range s.Others(home) {
		home.JSON(new(any), "node", "resume", n.Name)
	}
	if slices.Contains(apps, "object") {
		deploy("object")
	}
	rig.Wait(s.t, "three copies of all data", setUpWithin, func() error {
		status, err := home.TryStatus()
		for _, c := range status.Copies {
			err = errors.Join(err, rig.Want("copies of the "+c.Group, len(c.Good), 3))
		}
		return err
	})
}

// lead returns nil if a node leads a group. Otherwise it asks the others to hand the group over.
func (s *Site) lead(group, name string) error {
	heir := s.Get(name)
	members, err := heir.TryMembers()
	if err != nil {
		return err
	}
	req := &pb.HandOverGroupRequest{Group: group, ToId: members[name].NodeID}
	if err = handOver(heir, req); err != nil {
		for _, n := range s.Others(heir) {
			err = errors.Join(err, handOver(n, req))
		}
	}
	return err
}

func handOver(n *rig.Node, req *pb.HandOverGroupRequest) error {
	conn, err := n.Connect()
	if err != nil {
		return fmt.Errorf("connect to %s: %w", n.Name, err)
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	_, err = pb.NewOperatorServiceClient(conn).HandOverGroup(ctx, req)
	return err
}
