package sim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/chaos"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// answerWithin limits how long a node may take to answer a request.
const answerWithin = 5 * time.Second

// ask returns a client's connection to a node.
func (s *Sim) ask(n *node) conn { return conn{net: s.net, way: way{client, n.addr}} }

// formed waits until all nodes are alive and agree on a leader that has finished recovering.
func (s *Sim) formed(ctx context.Context) error {
	end := time.Now().Add(formsWithin)
	for {
		err := s.one(ctx)
		if err == nil {
			return nil
		}
		if time.Now().After(end) {
			return fmt.Errorf("the cluster did not form within %s: %w", formsWithin, err)
		}
		if err := sleep(ctx, 250*time.Millisecond); err != nil {
			return err
		}
	}
}

func (s *Sim) one(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	var agreed *pb.GetClusterStatusResponse
	for _, n := range s.nodes {
		if n = n.current(); n.life == nil {
			return fmt.Errorf("%s: %w", n.name, errDown)
		}
		if n.voter != nil && !slices.Contains(s.quorum.ids(), n.id) {
			return fmt.Errorf("%s has no vote yet", n.name)
		}
		status, err := pb.NewControlPlaneServiceClient(s.ask(n)).GetClusterStatus(ctx, &pb.GetClusterStatusRequest{})
		switch {
		case err != nil:
			return fmt.Errorf("status through %s: %w", n.name, err)
		case status.GetRecovering() || len(status.GetMissingNodes()) > 0:
			return fmt.Errorf("%s reports recovering %t, missing nodes %v", n.name, status.GetRecovering(),
				status.GetMissingNodes())
		case status.GetMembers()["alive"] != uint32(len(s.nodes)):
			return fmt.Errorf("%s reports the members %v", n.name, status.GetMembers())
		case agreed != nil && status.GetTerm() != agreed.GetTerm():
			return fmt.Errorf("%s reports leader %s and term %d, another node %s and %d", n.name,
				status.GetLeaderName(), status.GetTerm(), agreed.GetLeaderName(), agreed.GetTerm())
		}
		agreed = status
	}
	return nil
}

// look observes every node.
func (s *Sim) look(ctx context.Context) (map[string]chaos.Seen, error) {
	seen := map[string]chaos.Seen{}
	for _, n := range s.nodes {
		one, err := s.lookAt(ctx, n)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", n.name, err)
		}
		seen[n.name] = one
	}
	return seen, nil
}

func (s *Sim) lookAt(ctx context.Context, n *node) (chaos.Seen, error) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	seen := chaos.Seen{Pulses: map[string][]string{}, Guests: -1,
		Gauges: chaos.Gauges{Goroutines: -1, OpenFiles: -1, DataBytes: -1}}
	stream, err := pb.NewControlPlaneServiceClient(s.ask(n)).ListInstances(ctx, &pb.ListInstancesRequest{})
	if err != nil {
		return seen, err
	}
	err = pages(stream.Recv, func(p *pb.ListInstancesResponse) { seen.Lists = append(seen.Lists, chaos.Rows(p.GetInstances())...) })
	if err != nil {
		return seen, fmt.Errorf("ps: %w", err)
	}
	own, err := pb.NewNodeAgentServiceClient(s.ask(n)).ListInstances(ctx, &pb.NodeAgentServiceListInstancesRequest{})
	if err != nil {
		return seen, err
	}
	err = pages(own.Recv, func(p *pb.NodeAgentServiceListInstancesResponse) {
		seen.Runs = append(seen.Runs, chaos.Rows(p.GetInstances())...)
	})
	if err != nil {
		return seen, fmt.Errorf("list instances of the agent: %w", err)
	}
	for _, r := range seen.Runs {
		if r.Status == "running" { // simulated guests have no output, so rely on the agent
			seen.Pulses[r.Instance] = []string{fmt.Sprintf("generation %d", r.Generation)}
		}
	}
	return seen, nil
}

func pages[P any](next func() (P, error), take func(P)) error {
	for {
		page, err := next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		take(page)
	}
}
