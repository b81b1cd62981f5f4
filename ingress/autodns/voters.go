package autodns

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Only the leader uses the DNS service, but a failover needs it from the next leader. So the other
// voters try it in advance: a token may be limited to one address.

const (
	// A voter is asked again after an hour, or after a minute if it has failed.
	checkAgain, checkSooner = time.Hour, time.Minute
	// checkWithin exceeds the time limit of a request to the service.
	checkWithin = 15 * time.Second
)

// voterCheck is what a voter has said about its access.
type voterCheck struct {
	name, revision string
	next           time.Time
	refusal        string // of the service
	err            error  // of the call
}

// CheckDNS implements the RPC of that name.
func (k *Keeper) CheckDNS(ctx context.Context, req *pb.CheckDNSRequest) (*pb.CheckDNSResponse, error) {
	s := k.cfg.Metadata.DNS()
	for ; s.GetRevision() != req.GetRevision(); s = k.cfg.Metadata.DNS() {
		if !retry.Pause(ctx, lookEvery/10) {
			return nil, errors.New("this voter doesn't have the settings yet")
		}
	}
	a, err := k.connect(s)
	for _, name := range s.GetZones() {
		if err == nil {
			_, err = read(ctx, a, name)
		}
	}
	if err != nil {
		return &pb.CheckDNSResponse{Refusal: strings.ToValidUTF8(err.Error(), "?")}, nil
	}
	return &pb.CheckDNSResponse{}, nil
}

// checkVoters asks the other live voters whose turn it is, if this node leads.
func (k *Keeper) checkVoters(ctx context.Context) {
	select {
	case k.asking <- struct{}{}:
		defer func() { <-k.asking }()
	case <-ctx.Done():
		return
	}
	ctx, cancel := context.WithTimeout(ctx, checkWithin)
	defer cancel()
	before, revision := k.voterChecks(), k.cfg.Metadata.DNS().GetRevision()
	now := map[string]*voterCheck{}
	var calls sync.WaitGroup
	for _, id := range k.cfg.Cluster.Voters() {
		m, _ := k.cfg.Cluster.Member(id)
		if m.Self || m.State != "alive" || !k.cfg.Cluster.Leadership().Self {
			continue
		}
		if now[id] = before[id]; now[id] != nil && now[id].revision == revision && time.Now().Before(now[id].next) {
			continue
		}
		c := &voterCheck{name: m.Name, revision: revision, next: time.Now().Add(checkAgain)}
		now[id] = c
		calls.Go(func() {
			resp, err := k.cfg.Node(id, m.RPCAddr).CheckDNS(ctx, &pb.CheckDNSRequest{Revision: revision})
			if c.refusal, c.err = resp.GetRefusal(), err; c.refusal != "" || err != nil {
				c.next = time.Now().Add(checkSooner)
			}
		})
	}
	calls.Wait()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.checks = now
}

func (k *Keeper) voterChecks() map[string]*voterCheck {
	k.mu.Lock()
	defer k.mu.Unlock()
	return maps.Clone(k.checks)
}

// withVoters adds the failed checks to the entries of the nodes.
func (k *Keeper) withVoters(nodes []*pb.DNSEntry, revision string) []*pb.DNSEntry {
	for _, c := range k.voterChecks() {
		if c.revision != revision || c.refusal == "" && c.err == nil {
			continue
		}
		at := slices.IndexFunc(nodes, func(e *pb.DNSEntry) bool { return e.GetName() == c.name })
		if at < 0 {
			at, nodes = len(nodes), append(nodes, &pb.DNSEntry{Name: c.name, State: "voter"})
		}
		e, text := nodes[at], "no record would change while it leads, because it can't "+c.refusal
		if c.err != nil {
			text = "its access to the DNS service isn't checked: " + rpc.FromError(c.err).Message
		}
		e.Detail, e.Problem = strings.TrimPrefix(e.GetDetail()+"; "+text, "; "), e.GetProblem() || c.err == nil
	}
	return nodes
}
