package chaos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// answerWithin limits how long a node may take to answer a request.
const answerWithin = 5 * time.Second

// field is the cluster under test, with a direct connection to each node.
type field struct {
	t       rig.T
	nodes   []*rig.Node
	voters  int
	links   map[*rig.Node]*link
	history *History
	logf    func(format string, args ...any)

	versions atomic.Int64 // the last one of any update
}

// link connects to a node from its own host, so faults don't affect it.
type link struct {
	conn    *grpc.ClientConn
	control pb.ControlPlaneServiceClient
	agent   pb.NodeAgentServiceClient
	http    *http.Client
}

func newField(t rig.T, nodes []*rig.Node, history *History) (*field, error) {
	f := &field{t: t, nodes: nodes, links: map[*rig.Node]*link{}, history: history, logf: t.Logf}
	for _, n := range nodes {
		conn, err := n.Connect()
		if err != nil {
			return nil, fmt.Errorf("connect to %s: %w", n.Name, err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		f.links[n] = &link{
			conn: conn, http: &http.Client{Transport: transportTo(n)},
			control: pb.NewControlPlaneServiceClient(conn), agent: pb.NewNodeAgentServiceClient(conn),
		}
	}
	return f, nil
}

// transportTo returns a transport that connects from a node's host.
func transportTo(n *rig.Node) *http.Transport {
	return &http.Transport{DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) { return n.Dial(ctx, address) }}
}

// post sends a request to a guest, and returns the lines of its answer.
func (f *field) post(ctx context.Context, via *rig.Node, path, body string, lines int) ([]string, error) {
	answer, err := f.request(ctx, via, http.MethodPost, "http://"+via.IP+":8080"+path, body)
	if err == nil && strings.Count(answer, "\n") != lines {
		err = fmt.Errorf("want %d lines: %.500s", lines, answer)
	}
	return strings.Split(answer, "\n"), err
}

// request returns the body of an answer, or an error unless its status is 200.
func (f *field) request(ctx context.Context, via *rig.Node, method, url, body string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, visitLasts)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	resp, err := f.links[via].http.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("status %d: %s", resp.StatusCode, answer)
	}
	return string(answer), err
}

// leader returns the leader with the highest term according to the nodes that are up, or nil.
func (f *field) leader(ctx context.Context, down map[*rig.Node]bool) *rig.Node {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	var leader *rig.Node
	var term uint64
	for _, n := range f.nodes {
		if down[n] {
			continue
		}
		status, err := f.links[n].control.GetClusterStatus(ctx, &pb.GetClusterStatusRequest{})
		if err != nil || status.GetTerm() <= term {
			continue
		}
		for _, other := range f.nodes {
			if other.Name == status.GetLeaderName() {
				leader, term = other, status.GetTerm()
			}
		}
	}
	return leader
}

// databaseLeader returns a node that is up and believes that it leads the databases, or nil.
func (f *field) databaseLeader(ctx context.Context, down map[*rig.Node]bool) *rig.Node {
	return f.groupLeader(ctx, down, "wasmatrix_sql_replica_is_leader")
}

// groupLeader returns a node that is up and on which a gauge is 1, or nil.
func (f *field) groupLeader(ctx context.Context, down map[*rig.Node]bool, gauge string) *rig.Node {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for _, n := range f.nodes {
		if down[n] {
			continue
		}
		if leads, err := f.gauge(ctx, n, gauge); err == nil && leads == 1 {
			return n
		}
	}
	return nil
}

// one returns an error unless all nodes are alive and agree on a leader that has finished
// recovering.
func (f *field) one(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	var agreed *pb.GetClusterStatusResponse
	for _, n := range f.nodes {
		if !n.Runs() {
			return fmt.Errorf("%s: %w", n.Name, errEnded)
		}
		id, err := n.Identity()
		if err != nil {
			return fmt.Errorf("identity of %s: %w", n.Name, err)
		}
		if age := time.Since(id.Certificate.NotBefore); age > renewAfter {
			return fmt.Errorf("%s has not renewed its certificate, which is %s old", n.Name, age)
		}
		// Check the leader's view and the node's own. Only voters know about drains.
		for _, local := range []bool{false, true} {
			if err := f.allAlive(ctx, n, local); err != nil {
				return fmt.Errorf("members through %s, local %t: %w", n.Name, local, err)
			}
		}
		status, err := f.links[n].control.GetClusterStatus(ctx, &pb.GetClusterStatusRequest{})
		switch {
		case err != nil:
			return fmt.Errorf("status through %s: %w", n.Name, err)
		case status.GetLeaderName() == "":
			return fmt.Errorf("%s reports no leader", n.Name)
		case status.GetRecovering() || len(status.GetMissingNodes()) > 0:
			return fmt.Errorf("%s reports recovering %t, missing nodes %v", n.Name, status.GetRecovering(),
				status.GetMissingNodes())
		case len(status.GetVoters()) != f.voters:
			return fmt.Errorf("%s reports the voters %v", n.Name, status.GetVoters())
		case agreed != nil && (status.GetTerm() != agreed.GetTerm() || status.GetLeaderId() != agreed.GetLeaderId() ||
			status.GetClusterId() != agreed.GetClusterId()):
			return fmt.Errorf("%s reports leader %s, term %d and cluster %s, another node %s, %d and %s", n.Name,
				status.GetLeaderName(), status.GetTerm(), status.GetClusterId(), agreed.GetLeaderName(),
				agreed.GetTerm(), agreed.GetClusterId())
		}
		agreed = status
	}
	return nil
}

func (f *field) allAlive(ctx context.Context, n *rig.Node, local bool) error {
	resp, err := f.links[n].control.ListMembers(ctx, &pb.ListMembersRequest{Local: local})
	if err != nil {
		return err
	}
	if got := len(resp.GetMembers()); got != len(f.nodes) {
		return fmt.Errorf("%d members are listed", got)
	}
	voters := 0
	for _, m := range resp.GetMembers() {
		if state := m.GetState(); state != "alive" && (!local || state != "draining") {
			return fmt.Errorf("%s is %s", m.GetName(), state)
		}
		if m.GetRole() != "agent" {
			voters++
		}
	}
	// The status has only the names of voters, and a host that was wiped returns under its name.
	if !local && voters != f.voters {
		return fmt.Errorf("%d of the members vote", voters)
	}
	return nil
}

// replaced returns an error if a group still counts on a node that is gone. The keys and the
// databases replace a voter later than the metadata, since the new one must first get their files.
func (f *field) replaced(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	var copies []*pb.DataCopy
	present := map[string]bool{}
	for _, n := range f.nodes {
		resp, err := pb.NewOperatorServiceClient(f.links[n].conn).ListRaft(ctx, &pb.ListRaftRequest{Local: true})
		if err != nil {
			return fmt.Errorf("the copies of %s: %w", n.Name, err)
		}
		present[resp.GetState().GetNodeId()], copies = true, append(copies, resp.GetState().GetCopies()...)
	}
	for _, c := range copies {
		if slices.ContainsFunc(c.GetVoterIds(), func(id string) bool { return !present[id] }) {
			return fmt.Errorf("a voter of the %s is gone, and not replaced yet", c.GetGroup())
		}
	}
	return nil
}

// errEnded means that a node exited unexpectedly.
var errEnded = errors.New("the node has exited")

// votersOf returns the number of voters in a cluster, which is odd.
func votersOf(nodes, most int) int { return min(most, (nodes-1)|1) }

// look observes every node, including the output of guests during the window.
func (f *field) look(ctx context.Context, instances []string, window time.Duration) (map[string]Seen, error) {
	from := time.Now()
	if err := waitUntil(ctx, from.Add(window)); err != nil {
		return nil, err
	}
	seen := map[string]Seen{}
	for _, n := range f.nodes {
		s, err := f.lookAt(ctx, n, instances, from)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", n.Name, err)
		}
		seen[n.Name] = s
	}
	return seen, nil
}

func (f *field) lookAt(ctx context.Context, n *rig.Node, instances []string, from time.Time) (Seen, error) {
	ctx, cancel := context.WithTimeout(ctx, 4*answerWithin)
	defer cancel()
	s := Seen{Pulses: map[string][]string{}, Guests: guestsOf(n),
		Gauges: Gauges{OpenFiles: openFiles(n), DataBytes: bytesIn(n.DataDir, growsByDesign.MatchString)}}
	var err error
	if s.Lists, err = f.lists(ctx, n); err != nil {
		return s, fmt.Errorf("ps: %w", err)
	}
	if s.Runs, err = f.runs(ctx, n); err != nil {
		return s, fmt.Errorf("list instances of the agent: %w", err)
	}
	if s.Gauges.Goroutines, err = f.gauge(ctx, n, "go_goroutines"); err != nil {
		return s, err
	}
	// Also check instances that run although they were stopped long ago.
	watched := slices.Clone(instances)
	for _, r := range s.Runs {
		if !slices.Contains(instances, r.Instance) {
			watched = append(watched, r.Instance)
		}
	}
	for _, id := range watched {
		nonces, err := f.nonces(ctx, n, id, from)
		if err != nil {
			return s, fmt.Errorf("output of %s: %w", id, err)
		}
		if len(nonces) > 0 {
			s.Pulses[id] = nonces
		}
	}
	return s, nil
}

// lists returns the instances that ps lists through a node.
func (f *field) lists(ctx context.Context, n *rig.Node) ([]Row, error) {
	stream, err := f.links[n].control.ListInstances(ctx, &pb.ListInstancesRequest{})
	if err != nil {
		return nil, err
	}
	var list []Row
	for {
		page, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return list, nil
		}
		if err != nil {
			return nil, err
		}
		list = append(list, Rows(page.GetInstances())...)
	}
}

// runs returns the instances that a node's agent runs.
func (f *field) runs(ctx context.Context, n *rig.Node) ([]Row, error) {
	stream, err := f.links[n].agent.ListInstances(ctx, &pb.NodeAgentServiceListInstancesRequest{})
	if err != nil {
		return nil, err
	}
	var list []Row
	for {
		page, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return list, nil
		}
		if err != nil {
			return nil, err
		}
		list = append(list, Rows(page.GetInstances())...)
	}
}

// nonces returns the nonces that an instance has printed on a node since the given time.
func (f *field) nonces(ctx context.Context, n *rig.Node, id string, since time.Time) ([]string, error) {
	tail := 4 * uint32(time.Since(since)/pulseEvery+2)
	stream, err := f.links[n].agent.StreamLogs(ctx, &pb.StreamLogsRequest{InstanceId: id, Tail: tail})
	if err != nil {
		return nil, err
	}
	var nonces []string
	for {
		resp, err := stream.Recv()
		switch {
		case errors.Is(err, io.EOF) || notFound(err):
			return nonces, nil
		case err != nil:
			return nil, err
		}
		for _, e := range resp.GetEntries() {
			if at := e.GetTime().AsTime(); at.Before(since) || at.After(time.Now()) {
				// This entry is older, and so are all before it, even if their timestamps are newer
				// because the clock was ahead.
				nonces = nil
				continue
			}
			word := strings.Fields(string(e.GetLine()))
			if len(word) == 3 && word[0] == "pulse" && !slices.Contains(nonces, word[1]) {
				nonces = append(nonces, word[1])
			}
		}
	}
}

// Rows returns the rows of the live instances.
func Rows(instances []*pb.Instance) []Row {
	var list []Row
	for _, i := range instances {
		switch i.GetStatus() {
		case pb.InstanceStatus_INSTANCE_STATUS_STARTING, pb.InstanceStatus_INSTANCE_STATUS_RUNNING,
			pb.InstanceStatus_INSTANCE_STATUS_RESTARTING:
			status := strings.ToLower(strings.TrimPrefix(i.GetStatus().String(), "INSTANCE_STATUS_"))
			row := Row{Instance: i.GetInstanceId(), Node: i.GetNodeName(), Status: status, Generation: i.GetGeneration()}
			if row.Version = i.GetSpec().GetEnv()["VERSION"]; row.Version != "" {
				row.Group = i.GetSpec().GetName()
			}
			list = append(list, row)
		default:
		}
	}
	return list
}
