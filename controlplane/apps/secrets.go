package apps

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/renewal"
	"github.com/wasmatrix/wasmatrix/controlplane/secrethistory"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

const (
	// allSecretBytes limits all secrets together, because a backup of the metadata is one message.
	allSecretBytes = 1 << 20
	// renewalLook is how often the leader looks at all records while instances wait for a new value.
	renewalLook = time.Second
	// idleRenewalLook is the same while none do. A node that this leader has never heard of may
	// return.
	idleRenewalLook = time.Minute
	// renewalWithin is how long the leader waits for an instance to try new values before it asks
	// again.
	renewalWithin = 10 * time.Second
)

// secretService keeps the secrets in the metadata, and hands them to the nodes that need them.
type secretService struct {
	pb.UnimplementedSecretServiceServer

	services *Services

	changing chan struct{} // has a token from checking a change until it is stored
}

// SetSecret implements the RPC of that name.
func (c *secretService) SetSecret(ctx context.Context, req *pb.SetSecretRequest) (*pb.SetSecretResponse, error) {
	s, name := c.services, req.GetName()
	done, err := c.beginChange(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	statuses, err := c.statuses(ctx)
	if err != nil {
		return nil, err
	}
	all := s.FSM.Secrets()
	old := all[name]
	if old != nil && old.GetVersion() == req.GetVersion() {
		return &pb.SetSecretResponse{Changed: true}, nil
	}
	if req.GetUndo() {
		if len(old.GetEarlier()) == 0 {
			return nil, rpc.Errorf(rpc.InvalidRequest, "secret %.64s has no earlier value; the cluster keeps one for up to 7 days, "+
				"so set the value with `wasmatrix secret set`", name)
		}
		req.Value = old.GetEarlier()[0].GetValue()
	}
	if err := validSecret(req); err != nil {
		return nil, err
	}
	switch {
	case old != nil && req.GetDeployed(): // only a release replaces a value for a deploy
		return &pb.SetSecretResponse{}, nil
	case old.GetValue() == req.GetValue() && statuses[name].GetError() == "": // a new version clears the failure, or tries again
		return &pb.SetSecretResponse{}, c.guard(ctx, old)
	}
	all[name] = c.replaced(all, &pb.Secret{
		Name: name, Value: req.GetValue(), Version: req.GetVersion(), Deployed: req.GetDeployed(),
	})
	if err := secretsFit(all); err != nil {
		return nil, err
	}
	if err := c.put(ctx, all[name]); err != nil {
		return nil, err
	}
	view.ClusterEvent(ctx, s.Local, "secret.set", "", name, nil)
	return &pb.SetSecretResponse{Changed: true}, nil
}

// guard records that somebody has set the current value by hand. Deploys then ask before they
// replace it, and rollbacks keep it.
func (c *secretService) guard(ctx context.Context, s *pb.Secret) error {
	if secrethistory.ByHand(s) {
		return nil
	}
	s.Deployed, s.ReleaseId = false, ""
	return c.put(ctx, s)
}

// replaced returns the record of a secret that gets another value now.
func (c *secretService) replaced(all map[string]*pb.Secret, next *pb.Secret) *pb.Secret {
	next = secrethistory.Replace(all, next)
	next.ChangedAt = timestamppb.Now()
	if feature.EarlierSecrets.Require(c.services.FSM.Nodes()...) != nil { // an older leader would send them to the nodes
		next.Earlier = nil
	}
	return next
}

// put tries once to store a secret.
func (c *secretService) put(ctx context.Context, s *pb.Secret) error {
	cmd, err := raftfsm.PutSecret(s)
	if err != nil {
		return err
	}
	return c.services.Cluster.Apply(ctx, cmd)
}

// forget stores what shorten returns for each secret with earlier values, unless that is nil.
func (c *secretService) forget(ctx context.Context, shorten func(*pb.Secret) *pb.Secret) error {
	done, err := c.beginChange(ctx)
	if err != nil {
		return err
	}
	defer done()
	for _, s := range c.services.FSM.Secrets() {
		if len(s.GetEarlier()) == 0 {
			continue
		}
		if left := shorten(s); left != nil {
			if err := c.put(ctx, left); err != nil {
				return fmt.Errorf("delete earlier values of the secret %s: %w", s.GetName(), err)
			}
		}
	}
	return nil
}

// erase deletes the earlier values of the secrets that are named after some apps.
func (c *secretService) erase(ctx context.Context, apps ...string) error {
	return c.forget(ctx, func(s *pb.Secret) *pb.Secret {
		if !slices.ContainsFunc(apps, func(app string) bool { return fact.NamedAfter(app, s.GetName()) }) {
			return nil
		}
		return secrethistory.Current(s)
	})
}

// expire deletes the values that were replaced before the history of the data begins.
func (c *secretService) expire(ctx context.Context) error {
	before := c.services.cfg.Clock.Limit(time.Now()).Add(-history.Kept)
	return c.forget(ctx, func(s *pb.Secret) *pb.Secret { return secrethistory.Expire(s, before) })
}

// takeBack returns secrets to their earlier values if a guest has failed with the new ones. seen is
// a recent view.
func (c *secretService) takeBack(ctx context.Context, l *Lead, seen *renewal.View) error {
	if len(seen.TakenBack()) == 0 {
		return nil
	}
	done, err := c.beginChange(ctx)
	if err != nil {
		return err
	}
	defer done()
	for name, then := range c.view(l, c.services.Ledger.All()).TakenBack() {
		if err := c.put(ctx, then); err != nil {
			return fmt.Errorf("store the secret %s: %w", name, err)
		}
		view.ClusterEvent(ctx, c.services.Local, "secret.set", "", name, map[string]string{"taken_back": "true"})
	}
	return nil
}

// CompareSecret implements the RPC of that name.
func (c *secretService) CompareSecret(ctx context.Context, req *pb.CompareSecretRequest) (*pb.CompareSecretResponse, error) {
	if _, err := c.current(ctx); err != nil {
		return nil, err
	}
	s := c.services.FSM.Secret(req.GetName())
	return &pb.CompareSecretResponse{Differs: s.GetValue() != req.GetValue(), Guarded: secrethistory.Guards(s, req.GetValue())}, nil
}

func validSecret(req *pb.SetSecretRequest) error {
	if err := fact.ValidateSecret(req.GetName(), req.GetValue()); err != nil {
		return rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	if !fact.ValidID(req.GetVersion()) {
		return rpc.Errorf(rpc.InvalidRequest, "the version of secret %s is invalid: want a UUID in lower case", req.GetName())
	}
	return nil
}

func secretsFit(all map[string]*pb.Secret) error {
	size := 0
	for _, secret := range all {
		size += proto.Size(secrethistory.Current(secret))
	}
	if size > allSecretBytes {
		return rpc.Errorf(rpc.ResourceExhausted, "the secrets would exceed %d MiB: remove some with `wasmatrix secret rm`",
			allSecretBytes>>20)
	}
	return nil
}

// beginChange waits until no other change is in progress. The caller must call done.
func (c *secretService) beginChange(ctx context.Context) (done func(), err error) {
	select {
	case c.changing <- struct{}{}:
		return func() { <-c.changing }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// ListSecrets implements the RPC of that name.
func (c *secretService) ListSecrets(ctx context.Context, req *pb.ListSecretsRequest) (*pb.ListSecretsResponse, error) {
	statuses, err := c.statuses(ctx)
	if err != nil {
		return nil, err
	}
	resp := &pb.ListSecretsResponse{}
	for _, name := range slices.Sorted(maps.Keys(statuses)) {
		if req.GetName() == "" || req.GetName() == name {
			resp.Secrets = append(resp.Secrets, statuses[name])
		}
	}
	return resp, nil
}

// RemoveSecret implements the RPC of that name.
func (c *secretService) RemoveSecret(ctx context.Context, req *pb.RemoveSecretRequest) (*pb.RemoveSecretResponse, error) {
	done, err := c.beginChange(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	statuses, err := c.statuses(ctx)
	if err != nil {
		return nil, err
	}
	status := statuses[req.GetName()]
	if status == nil { // the call may be a repetition
		return &pb.RemoveSecretResponse{}, nil
	}
	if users := status.GetUsedBy(); len(users) > 0 {
		return nil, rpc.Errorf(rpc.InvalidRequest, "secret %s is used by %s, which could not start again without it: "+
			"stop or update these instances first", req.GetName(), strings.Join(users, ", "))
	}
	if err := c.services.Cluster.Apply(ctx, raftfsm.DropSecret(req.GetName())); err != nil {
		return nil, err
	}
	view.ClusterEvent(ctx, c.services.Local, "secret.removed", "", req.GetName(), nil)
	return &pb.RemoveSecretResponse{}, nil
}

// FetchSecrets implements the RPC of that name.
func (c *secretService) FetchSecrets(ctx context.Context, req *pb.FetchSecretsRequest) (*pb.FetchSecretsResponse, error) {
	i, err := c.provenOn(ctx, req.GetNodeId(), req.GetInstanceId())
	if err != nil {
		return nil, err
	}
	secrets, err := c.secretsOf(i.GetSpec())
	if len(secrets) > 0 && i.GetSpec().GetPreviewOf() != "" {
		secrets[rpc.PreviewSalt] = previewSalt(c.services.FSM, fact.AppOf(i.GetSpec().GetName()))
	}
	return &pb.FetchSecretsResponse{Secrets: secrets}, err
}

// provenOn returns the record of an instance if the caller is its node, and a leader has sent it
// there.
func (c *secretService) provenOn(ctx context.Context, nodeID, instanceID string) (*pb.Instance, error) {
	if err := rpc.OnlyNode(ctx, nodeID); err != nil {
		return nil, err
	}
	l, err := c.current(ctx)
	if err != nil {
		return nil, err
	}
	i := c.services.Ledger.Get(instanceID)
	if !fact.Live(i.GetStatus()) || i.GetNodeId() != nodeID {
		return nil, rpc.Errorf(rpc.InstanceNotFound, "the leader knows of no instance %s on this node", instanceID)
	}
	if !l.notary.Proven(i) {
		return nil, rpc.Errorf(rpc.PermissionDenied, "%s", leadership.NoProof(i))
	}
	return i, nil
}

// current returns the leadership if this node leads, and knows the instances.
func (c *secretService) current(ctx context.Context) (*Lead, error) {
	l, err := c.services.cfg.Leading()
	if err != nil {
		return nil, err
	}
	if err := l.recovery.WaitRecovered(ctx); err != nil {
		return nil, err
	}
	return l, l.LeadsStill(ctx)
}

func (c *secretService) statuses(ctx context.Context) (map[string]*pb.SecretStatus, error) {
	l, err := c.current(ctx)
	if err != nil {
		return nil, err
	}
	return c.view(l, c.services.Ledger.All()).Statuses(), nil
}

func (c *secretService) view(l *Lead, records []*pb.Instance) *renewal.View {
	return renewal.NewView(c.services.FSM.Secrets(), records, l.notary.Proven, time.Now())
}

// secretsOf returns the secrets that a spec names, by name.
func (c *secretService) secretsOf(spec *pb.InstanceSpec) (map[string]*pb.Secret, error) {
	all, staged := map[string]*pb.Secret{}, c.services.apps.stagedFor(spec)
	for _, name := range fact.SecretsOf(spec) {
		all[name] = secrethistory.Current(c.services.FSM.Secret(name))
	}
	for _, s := range staged {
		if all[s.GetName()] != nil {
			all[s.GetName()] = s
		}
	}
	if err := fact.MissingSecrets([]*pb.InstanceSpec{spec}, func(name string) bool { return all[name] != nil }); err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	return all, nil
}

// renewer has instances take the new values of their secrets during one leadership, and deletes
// expired values.
type renewer struct {
	services *Services
	lead     *Lead
}

// run returns when the leadership has ended.
func (r renewer) run() {
	s, ctx := r.services, r.lead.Ctx
	if r.lead.recovery.WaitRecovered(ctx) != nil {
		return
	}
	var work sync.WaitGroup
	defer work.Wait()
	var busy sync.Map // names of instances
	for {
		changed := s.FSM.Changed()
		var again <-chan time.Time
		if secrets := s.FSM.Secrets(); len(secrets) > 0 {
			view, look := renewal.NewView(secrets, s.Ledger.All(), r.lead.notary.Proven, time.Now()), idleRenewalLook
			if view.Unfinished() {
				look = renewalLook
			}
			again = time.After(look)
			if err := s.secrets.expire(ctx); err != nil && ctx.Err() == nil {
				s.Log.Warn("could not delete expired values of secrets; retrying", "err", err)
			}
			if err := s.secrets.takeBack(ctx, r.lead, view); err != nil && ctx.Err() == nil {
				s.Log.Warn("could not take back the value of a secret with which a guest has failed; retrying", "err", err)
			}
			for name := range view.Next(s.Orderable) {
				if _, taken := busy.LoadOrStore(name, true); !taken {
					work.Go(func() { r.renewAll(name); busy.Delete(name) })
				}
			}
		}
		select {
		case <-changed:
		case <-again:
		case <-ctx.Done():
			return
		}
	}
}

// renewAll renews the instances of a name, one after the other.
func (r renewer) renewAll(name string) {
	s, ctx := r.services, r.lead.Ctx
	for ; ctx.Err() == nil; retry.Pause(ctx, view.FirstLook) { // the changed record is on its way
		i := s.secrets.view(r.lead, s.Ledger.List(name, "")).Next(s.Orderable)[name]
		if i == nil || s.apps.hasStaged(i.GetSpec()) { // it is ahead of the stored values, or about to be undone
			return
		}
		if err := r.renew(i); err != nil && ctx.Err() == nil {
			s.Log.Warn("an instance has not taken a changed secret yet; retrying", "instance_id", i.GetInstanceId(), "err", err)
			retry.Pause(ctx, renewalLook)
		}
	}
}

func (r renewer) renew(i *pb.Instance) error {
	m, _ := r.services.Member(i.GetNodeId())
	agent := r.services.Agent(m)
	ctx, cancel := context.WithTimeout(r.lead.Ctx, renewalWithin)
	defer cancel()
	_, err := agent.RenewSecrets(ctx, &pb.RenewSecretsRequest{Fence: r.lead.Fence, InstanceId: i.GetInstanceId()})
	return err
}
