package web

import (
	"context"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// moment is a snapshot of the cluster. Each query runs when the first view needs it, and all views
// of the same moment share the result.
type moment struct {
	s  *Server
	at time.Time
	// ctx applies to all queries. A moment that pages share uses the context of the hub.
	ctx context.Context //nolint:containedctx // a moment is one request whose queries run later
	// kept holds the events if the hub follows them. Otherwise they are queried.
	kept []api.Event

	status    once[*api.Status]
	problems  once[[]api.Problem]
	members   once[[]api.Member]
	providers once[[]api.Provider]
	databases onces[chosenDatabases]
	queues    once[[]api.Queue]
	jobs      onces[jobList]
	routes    once[[]api.Route]
	history   once[api.History]
	events    onces[[]api.Event]
	lists     onces[list]
	instances onces[api.Instance]
	apps      onces[[]api.App]
	safety    onces[*api.Safety]
	appLogs   onces[appLog]
	drawn     onces[[]piece]

	searches    onces[*pb.SearchLogsResponse]
	blobBuckets once[[]api.BlobBucket]
}

// once is a value that is computed on first use.
type once[T any] struct {
	do    sync.Once
	value T
	err   error
}

func (o *once[T]) get(ask func() (T, error)) (T, error) {
	o.do.Do(func() { o.value, o.err = ask() })
	return o.value, o.err
}

// onces holds such values by key.
type onces[T any] struct {
	mu sync.Mutex // guards all below

	all map[string]*once[T]
}

func (o *onces[T]) get(key string, ask func() (T, error)) (T, error) {
	return o.at(key).get(ask)
}

func (o *onces[T]) at(key string) *once[T] {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.all == nil {
		o.all = map[string]*once[T]{}
	}
	if o.all[key] == nil {
		o.all[key] = &once[T]{}
	}
	return o.all[key]
}

// list is one page of instances.
type list struct {
	Instances []api.Instance
	Total     int
}

// Status returns the status of the cluster.
func (m *moment) Status() (*api.Status, error) {
	return m.status.get(func() (*api.Status, error) {
		resp, err := m.s.askStatus(m.ctx, probeTimeout)
		if err != nil {
			return nil, m.s.explain(err)
		}
		status := api.FromStatus(resp)
		return &status, nil
	})
}

// Members returns the nodes as the leader knows them, or without a leader as this node does.
func (m *moment) Members() ([]api.Member, error) {
	return m.members.get(func() ([]api.Member, error) {
		ctx, cancel := context.WithTimeout(m.ctx, probeTimeout)
		defer cancel()
		resp, err := m.s.cfg.ControlPlane.ListMembers(ctx, &pb.ListMembersRequest{})
		return api.FromMembers(resp.GetMembers()), m.s.explain(err)
	})
}

// Providers returns the providers and their state on each node.
func (m *moment) Providers() ([]api.Provider, error) {
	return m.providers.get(func() ([]api.Provider, error) {
		ctx, cancel := context.WithTimeout(m.ctx, probeTimeout)
		defer cancel()
		resp, err := m.s.cfg.Providers.ListProviders(ctx, &pb.ListProvidersRequest{})
		return api.FromProviders(resp.GetProviders()), m.s.explain(err)
	})
}

// Routes returns the HTTP routes with the requests of the last minute.
func (m *moment) Routes() ([]api.Route, error) {
	return m.routes.get(func() ([]api.Route, error) {
		ctx, cancel := context.WithTimeout(m.ctx, probeTimeout)
		defer cancel()
		resp, err := m.s.cfg.ControlPlane.ListRoutes(ctx, &pb.ListRoutesRequest{})
		return api.FromRoutes(resp.GetRoutes()), m.s.explain(err)
	})
}

// History returns samples of the last minutes.
func (m *moment) History() (api.History, error) {
	return m.history.get(func() (api.History, error) {
		ctx, cancel := context.WithTimeout(m.ctx, probeTimeout)
		defer cancel()
		resp, err := m.s.cfg.ControlPlane.GetHistory(ctx, &pb.GetHistoryRequest{})
		return api.FromHistory(resp), m.s.explain(err)
	})
}

// Instance returns the instance with the given ID, unique ID prefix or unique name.
func (m *moment) Instance(ref string) (api.Instance, error) {
	return m.instances.get(ref, func() (api.Instance, error) {
		ctx, cancel := context.WithTimeout(m.ctx, probeTimeout)
		defer cancel()
		resp, err := m.s.cfg.ControlPlane.QueryInstance(ctx, &pb.QueryInstanceRequest{Ref: ref})
		if err != nil {
			return api.Instance{}, m.s.explain(err)
		}
		return api.FromInstance(resp.GetInstance()), nil
	})
}

// Instances returns one page of instances. Requests with the same key share the result.
func (m *moment) Instances(key string, req *pb.ListInstancesRequest) (list, error) {
	return m.lists.get(key, func() (list, error) {
		ctx, cancel := context.WithTimeout(m.ctx, probeTimeout)
		defer cancel()
		stream, err := m.s.cfg.ControlPlane.ListInstances(ctx, req)
		if err != nil {
			return list{}, m.s.explain(err)
		}
		found, err := api.ReadList(stream)
		if err != nil {
			return list{}, m.s.explain(err)
		}
		return list{api.FromInstances(found.Instances), found.Total}, nil
	})
}

// names returns the names of nodes by ID, because events contain only IDs.
func (m *moment) names() map[string]string {
	all, _ := m.Members() // without members, views show IDs
	names := make(map[string]string, len(all))
	for _, n := range all {
		names[n.NodeID] = n.Name
	}
	return names
}

// Events returns the events that the leader keeps, oldest first.
func (m *moment) Events() ([]api.Event, error) {
	return m.eventsOf(&pb.WatchEventsRequest{})
}

// eventsOf returns the requested events, oldest first. It may return others too, which the caller
// filters out.
func (m *moment) eventsOf(req *pb.WatchEventsRequest) ([]api.Event, error) {
	if m.kept != nil {
		return m.kept, nil
	}
	return m.events.get(req.GetInstanceId()+"/"+req.GetNodeId(), func() ([]api.Event, error) {
		ctx, cancel := context.WithTimeout(m.ctx, probeTimeout)
		defer cancel()
		all := []api.Event{}
		err := m.s.gather(ctx, req, &cursor{passed: map[string]uint64{}}, func(e *pb.Event) { all = append(all, api.FromEvent(e)) })
		return all, m.s.explain(err)
	})
}

// gather passes on all past events and moves the cursor past them.
func (s *Server) gather(ctx context.Context, req *pb.WatchEventsRequest, from *cursor, pass func(*pb.Event)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for resp, err := range rpc.Messages(s.cfg.ControlPlane.WatchEvents(ctx, req)) {
		if err != nil {
			return err
		}
		for _, e := range resp.GetEvents() {
			if from.pass(e, nil) {
				pass(e)
			}
		}
	}
	return nil
}
