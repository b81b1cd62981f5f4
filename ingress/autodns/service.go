package autodns

import (
	"cmp"
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/ingress/autodns/zone"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

var (
	errOff      = rpc.Errorf(rpc.InvalidRequest, "the cluster keeps no DNS records; start that with `wasmatrix dns set URL`")
	errNoRoutes = rpc.Errorf(rpc.NoLeader, "the leader doesn't know the routes yet; try again")
)

// SetDNS implements the RPC of that name.
func (k *Keeper) SetDNS(ctx context.Context, req *pb.SetDNSRequest) (*pb.SetDNSResponse, error) {
	if err := k.cfg.Cluster.Barrier(ctx); err != nil {
		return nil, err
	}
	url, secret := req.GetUrl(), strings.TrimSpace(req.GetSecret())
	if s := k.cfg.Metadata.DNS(); url == "" {
		if url, secret = s.GetUrl(), s.GetSecret(); url == "" {
			return nil, errOff
		}
	}
	a, err := k.open(url, secret)
	if err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	adopt, err := k.toAdopt(req.GetAdopt(), a.Zones)
	if err != nil {
		return nil, err
	}
	for _, name := range a.Zones {
		if err := check(ctx, a, name); err != nil {
			return nil, rpc.Errorf(rpc.ProviderUnavailable, "the settings stay as they were, because the leader can't %s", err)
		}
	}
	if err := k.edit(ctx, func(s *pb.DNSSettings) {
		s.Url, s.Secret, s.Zones, s.Adopt = url, secret, a.Zones, adopt
		s.Owner, s.Revision = cmp.Or(s.GetOwner(), rand.Text()), rand.Text()
	}); err != nil {
		return nil, err
	}
	k.Flush(ctx)
	k.checkVoters(ctx)
	return &pb.SetDNSResponse{Status: k.Status()}, nil
}

func (k *Keeper) toAdopt(given, zones []string) (all []string, _ error) {
	for _, name := range given {
		switch name = zone.Normal(name); {
		case name == "all":
			names, ok := k.cfg.Names()
			if !ok {
				return nil, errNoRoutes
			}
			all = slices.Concat(all, names, k.startingHosts())
		case !fact.ValidHost(name) || zone.Of(name, zones) == "":
			return nil, rpc.Errorf(rpc.InvalidRequest, "can't adopt %.80q: want all, or a name in %s", name, strings.Join(zones, ", "))
		default:
			all = append(all, name)
		}
	}
	return slices.DeleteFunc(sorted(all), func(name string) bool { return zone.Of(name, zones) == "" }), nil
}

// startingHosts returns the hosts that releases in progress are about to route, as after a restore.
// Previews have no records of their own.
func (k *Keeper) startingHosts() (hosts []string) {
	for _, r := range k.cfg.Metadata.NewestReleases() {
		if r.GetState() != pb.UpdateState_UPDATE_STATE_RUNNING || k.cfg.Metadata.Preview(r.GetApp()) != nil {
			continue
		}
		for _, c := range r.GetComponents() {
			for _, route := range c.GetSpec().GetHttp() {
				if c.GetCount() > 0 {
					hosts = append(hosts, route.GetHost())
				}
			}
		}
	}
	return hosts
}

// check returns an error unless a zone can be changed and read.
func check(ctx context.Context, a *zone.Access, name string) error {
	probe := zone.Record{Name: "_check." + markLabel + name, Type: "TXT", Value: "check"}
	for _, s := range []step{{probe, false}, {probe, true}} {
		if err := s.take(ctx, a); err != nil {
			return err
		}
	}
	_, err := read(ctx, a, name)
	return err
}

// RemoveDNS implements the RPC of that name. The owner stays, so that SetDNS can continue later.
func (k *Keeper) RemoveDNS(ctx context.Context, req *pb.RemoveDNSRequest) (*pb.RemoveDNSResponse, error) {
	if req.GetName() != "" {
		return &pb.RemoveDNSResponse{}, k.release(ctx, zone.Normal(req.GetName()))
	}
	return &pb.RemoveDNSResponse{}, k.edit(ctx, func(s *pb.DNSSettings) {
		s.Url, s.Secret, s.Revision, s.Zones, s.Adopt = "", "", "", nil, nil
	})
}

// release deletes the cluster's records of a name without a route.
func (k *Keeper) release(ctx context.Context, name string) error {
	select {
	case k.turn <- struct{}{}:
		defer func() { <-k.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	s := k.cfg.Metadata.DNS()
	a, err := k.connect(s)
	switch names, ok := k.cfg.Names(); {
	case err != nil:
		return err
	case !ok:
		return errNoRoutes
	case !fact.ValidHost(name) || zone.Of(name, a.Zones) == "":
		return rpc.Errorf(rpc.InvalidRequest, "%.80q is no name in %s", name, strings.Join(a.Zones, ", "))
	case slices.Contains(names, name):
		return rpc.Errorf(rpc.InvalidRequest, "%s is in use; first remove its routes, or change the domain of the previews", name)
	}
	c, err := read(ctx, a, zone.Of(name, a.Zones))
	if v := k.view(s); err == nil {
		if slices.Contains(v.between(c), name) {
			return rpc.Errorf(rpc.InvalidRequest, "%s needs records, because a route's name hides it from a wildcard", name)
		}
		err = k.take(ctx, a, v, v.release(c, name))
	}
	if err != nil {
		return rpc.Errorf(rpc.ProviderUnavailable, "%s", err)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.last.names = maps.Clone(k.last.names)
	delete(k.last.names, name)
	return nil
}

// GetDNSStatus implements the RPC of that name.
func (k *Keeper) GetDNSStatus(context.Context, *pb.GetDNSStatusRequest) (*pb.GetDNSStatusResponse, error) {
	return &pb.GetDNSStatusResponse{Status: k.Status()}, nil
}

// Status describes the nodes, and the names as the last round has left them.
func (k *Keeper) Status() *pb.DNSStatus {
	s, last := k.cfg.Metadata.DNS(), k.outcome()
	status := &pb.DNSStatus{Url: s.GetUrl()}
	if s.GetUrl() == "" {
		return status
	}
	status.Nodes = k.withVoters(k.nodes(), s.GetRevision())
	slices.SortFunc(status.Nodes, func(a, b *pb.DNSEntry) int { return strings.Compare(a.GetName(), b.GetName()) })
	if last.err != nil {
		status.Error = strings.ToValidUTF8(last.err.Error(), "?")
	}
	names, _ := k.cfg.Names()
	behind := !slices.Equal(k.view(s).wanted, last.view.wanted) // a round can take minutes
	for _, name := range sorted(names, s.GetAdopt(), slices.Collect(maps.Keys(last.names))) {
		r := last.names[name]
		e := cmp.Or(proto.CloneOf(r.entry), &pb.DNSEntry{Name: name, State: pending})
		switch {
		case zone.Of(name, s.GetZones()) == "":
			e.State = outside
		case r.entry == nil && !slices.Contains(names, name):
			e.Detail = "it is adopted as soon as a route has it"
		case time.Now().Before(r.visible), behind && e.GetState() == kept:
			e.State = pending
		}
		status.Names = append(status.Names, e)
	}
	return status
}
