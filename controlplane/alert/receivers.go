package alert

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/notify"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// mostReceivers limits the receivers of a cluster.
const mostReceivers = 50

// AddAlert implements the RPC of that name.
func (s *Service) AddAlert(ctx context.Context, req *pb.AddAlertRequest) (*pb.AddAlertResponse, error) {
	a := &pb.Alert{Name: req.GetName(), Url: strings.TrimSpace(req.GetUrl()), AddedAt: timestamppb.Now()}
	var err error
	if a.Format, err = formatOf(a.GetUrl(), req.GetFormat()); err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	if a.Page, err = pageOf(req.GetPage()); err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	if a.GetName() != "" && !fact.ValidName(a.GetName()) {
		return nil, rpc.Errorf(rpc.InvalidRequest, "name %.80q: want 1 to 64 letters, digits, dots, dashes or underscores", a.GetName())
	}
	err = s.change(ctx, func(all []*pb.Alert) ([]*pb.Alert, error) {
		if n := slices.IndexFunc(all, func(other *pb.Alert) bool { return other.GetUrl() == a.GetUrl() }); n >= 0 {
			a.Name, a.AddedAt = cmp.Or(a.GetName(), all[n].GetName()), all[n].GetAddedAt()
			all = slices.Delete(all, n, n+1)
		}
		for n, name := 2, a.GetFormat(); a.GetName() == ""; n, name = n+1, fmt.Sprint(a.GetFormat(), "-", n) {
			if !slices.ContainsFunc(all, named(name)) {
				a.Name = name
			}
		}
		if all = append(slices.DeleteFunc(all, named(a.GetName())), a); len(all) > mostReceivers {
			return nil, rpc.Errorf(rpc.InvalidRequest, "a cluster has at most %d receivers; remove one first", mostReceivers)
		}
		return all, nil
	})
	return &pb.AddAlertResponse{Alert: describe(a, nil)}, err
}

// RemoveAlert implements the RPC of that name.
func (s *Service) RemoveAlert(ctx context.Context, req *pb.RemoveAlertRequest) (*pb.RemoveAlertResponse, error) {
	return &pb.RemoveAlertResponse{}, s.change(ctx, func(all []*pb.Alert) ([]*pb.Alert, error) {
		if !slices.ContainsFunc(all, named(req.GetName())) {
			return nil, errUnknown
		}
		return slices.DeleteFunc(all, named(req.GetName())), nil
	})
}

var errUnknown = rpc.Errorf(rpc.InvalidRequest, "there is no such receiver; `wasmatrix alert ls` lists their names")

func named(name string) func(*pb.Alert) bool {
	return func(a *pb.Alert) bool { return a.GetName() == name }
}

func (s *Service) change(ctx context.Context, edit func([]*pb.Alert) ([]*pb.Alert, error)) error {
	s.changing.Lock()
	defer s.changing.Unlock()
	if _, err := s.cfg.Control.Problems(ctx); err != nil { // a new leader may not have applied its log yet
		return err
	}
	before := s.current()
	all, err := edit(slices.Clone(before.GetAll()))
	if err != nil {
		return err
	}
	cmd, err := raftfsm.PutAlerts(&pb.Alerts{All: all, Version: max(before.GetVersion()+1, time.Now().UnixNano())})
	if err != nil {
		return err
	}
	if err := s.cfg.Apply(ctx, cmd); err != nil {
		return err
	}
	s.current()
	s.share(ctx) // Raft tells the other voters only later that the change is committed
	return nil
}

// current returns the receivers. After a restart, the file has later ones than the metadata until
// there is a leader.
func (s *Service) current() *pb.Alerts {
	now := s.cfg.Metadata.Alerts()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.learnLocked(now)
	return s.alerts
}

// ListAlerts implements the RPC of that name.
func (s *Service) ListAlerts(context.Context, *pb.ListAlertsRequest) (*pb.ListAlertsResponse, error) {
	return &pb.ListAlertsResponse{Alerts: s.described()}, nil
}

func (s *Service) described() (all []*pb.Alert) {
	now := s.current()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range now.GetAll() {
		all = append(all, describe(a, s.failuresLocked(a)))
	}
	return all
}

// describe returns a receiver without its secrets.
func describe(a *pb.Alert, failures []error) *pb.Alert {
	shown := &pb.Alert{Name: a.GetName(), Format: a.GetFormat(), Url: notify.Shown(a.GetUrl()), Page: a.GetPage()}
	var texts []string
	for _, err := range failures {
		texts = append(texts, err.Error())
	}
	shown.Error = strings.ToValidUTF8(fmt.Sprintf("%.300s", strings.Join(slices.Compact(texts), "; ")), "?")
	return shown
}

// TestAlerts implements the RPC of that name.
func (s *Service) TestAlerts(ctx context.Context, req *pb.TestAlertsRequest) (*pb.TestAlertsResponse, error) {
	all := slices.DeleteFunc(slices.Clone(s.current().GetAll()), func(a *pb.Alert) bool {
		return req.GetName() != "" && req.GetName() != a.GetName()
	})
	if len(all) == 0 {
		return nil, errUnknown
	}
	var sending sync.WaitGroup
	for n, a := range all {
		sending.Go(func() {
			d := &delivery{to: a, recipients: recipientsOf(a)}
			results := s.send(ctx, d)
			s.mu.Lock()
			defer s.mu.Unlock()
			for k, recipient := range d.recipients {
				s.senderLocked(a, recipient).failed = results[k]
			}
			all[n] = describe(a, s.failuresLocked(a))
		})
	}
	sending.Wait()
	return &pb.TestAlertsResponse{Alerts: all}, nil
}

// ShareNotices implements the RPC of that name.
func (s *Service) ShareNotices(_ context.Context, req *pb.ShareNoticesRequest) (*pb.ShareNoticesResponse, error) {
	return &pb.ShareNoticesResponse{State: s.exchange(req.GetState())}, nil
}
