package data

import (
	"context"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Queues are the queues of jobs. They work on the leader of the databases.
type Queues interface {
	List(ctx context.Context) ([]*pb.Queue, error)
	Jobs(ctx context.Context, q capability.QueueName, req *pb.ListJobsRequest) (*pb.ListJobsResponse, error)
	Change(ctx context.Context, q capability.QueueName, req *pb.ChangeJobsRequest) (*pb.ChangeJobsResponse, error)
}

// ListQueues implements the RPC.
func (s *Service) ListQueues(ctx context.Context, req *pb.ListQueuesRequest) (*pb.ListQueuesResponse, error) {
	resp := &pb.ListQueuesResponse{}
	err := s.serve(ctx, s.databases, work{
		here: func() (err error) {
			resp.Queues, err = s.cfg.Queues.List(ctx)
			return err
		},
		unfounded: nothing,
		there: func(ctx context.Context, next pb.DataServiceClient) (err error) {
			resp, err = next.ListQueues(ctx, req)
			return err
		},
	})
	return resp, err
}

// ListJobs implements the RPC.
func (s *Service) ListJobs(ctx context.Context, req *pb.ListJobsRequest) (*pb.ListJobsResponse, error) {
	q, err := capability.ParseQueue("", req.GetName())
	if err != nil {
		return nil, fromGroup(err)
	}
	resp := &pb.ListJobsResponse{}
	err = s.serve(ctx, s.databases, work{
		here: func() (err error) {
			resp, err = s.cfg.Queues.Jobs(ctx, q, req)
			return err
		},
		unfounded: nothing,
		there: func(ctx context.Context, next pb.DataServiceClient) (err error) {
			resp, err = next.ListJobs(ctx, req)
			return err
		},
	})
	if !mayReadData(ctx) {
		for _, job := range resp.GetJobs() {
			job.Data, job.Key = nil, ""
		}
	}
	return resp, err
}

// mayReadData reports whether the caller may read databases. Viewers and agents may not.
func mayReadData(ctx context.Context) bool {
	switch c, _ := rpc.CallerOf(ctx); {
	case c.User != nil:
		return rpc.RoleOf(c.User.GetRole()) >= pb.Caller_CALLER_OPERATOR
	case c.Node != nil:
		return c.IsVoter()
	}
	return true // the cluster has no authentication
}

// SendJob implements the RPC. The job passes the same checks as one of a guest.
func (s *Service) SendJob(ctx context.Context, req *pb.SendJobRequest) (*pb.SendJobResponse, error) {
	resp := &pb.SendJobResponse{}
	err := s.serve(ctx, s.databases, work{
		here: func() (err error) {
			resp.Id, err = s.send(ctx, req)
			return err
		},
		there: func(ctx context.Context, next pb.DataServiceClient) (err error) {
			resp, err = next.SendJob(ctx, req)
			return err
		},
	})
	return resp, err
}

func (s *Service) send(ctx context.Context, req *pb.SendJobRequest) (string, error) {
	const provider = capability.TypeQueue
	grant := &capability.Grant{CapabilityId: provider, ProviderType: provider, Permissions: []string{capability.QueueSendTo + "*"}}
	caller := capability.Caller{InstanceID: "operator", Name: capability.Operator}
	session := capability.NewSession(caller, []*capability.Grant{grant}, s.cfg.Providers, unobserved{})
	defer session.Close()
	id, err := session.SendJob(ctx, provider, req.GetName(),
		capability.Job{ID: req.GetId(), Data: req.GetData(), Key: req.GetKey(), Delay: req.GetDelay().AsDuration()})
	if err != nil && capability.FromError(err).Status == capability.UnknownGrant {
		return "", rpc.Errorf(rpc.CommunicationFailure, "node %s has no provider %q yet; upgrade all nodes, or try again",
			s.cfg.NodeName, provider)
	}
	return id, err
}

// ChangeJobs implements the RPC.
func (s *Service) ChangeJobs(ctx context.Context, req *pb.ChangeJobsRequest) (*pb.ChangeJobsResponse, error) {
	q, err := capability.ParseQueue("", req.GetName())
	if err != nil {
		return nil, fromGroup(err)
	}
	resp := &pb.ChangeJobsResponse{}
	err = s.serve(ctx, s.databases, work{
		here: func() (err error) {
			resp, err = s.cfg.Queues.Change(ctx, q, req)
			return err
		},
		unfounded: nothing,
		there: func(ctx context.Context, next pb.DataServiceClient) (err error) {
			resp, err = next.ChangeJobs(ctx, req)
			return err
		},
	})
	return resp, err
}
