package agent

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// The agent asks the leader for the secrets of an instance before its first guest runs, and keeps
// them in memory only. Guests restart with them while there is no leader. renewal.go describes how
// running guests get new values.

const (
	// fetchSecretsWithin limits one call, which may have gone to a leader that is cut off.
	fetchSecretsWithin = 5 * time.Second
	// fetchSecretsAgain is the pause before the next one.
	fetchSecretsAgain = 250 * time.Millisecond
	// fetchSecretsLate is what that delay grows to. A thousand instances may wait for one leader.
	fetchSecretsLate = 2 * time.Second
)

// secrets holds the secrets of an instance. It is nil for an instance without any.
type secrets struct {
	now   atomic.Pointer[environment]    // for the next guest; nil until it is fetched
	state atomic.Pointer[pb.SecretState] // for the record

	turn    chan struct{}      // has a token during a renewal
	offered chan *secretsTrial // to the supervisor of an instance that serves HTTP requests
	renewed chan struct{}      // has a token if a command needn't wait for its restart

	mu      sync.Mutex    // guards the fields below, which are for commands and processes
	run     *secretsRun   // nil between two runs
	trial   *secretsTrial // of the current or next run; may be nil
	failing bool          // the values have failed outside of a trial, and no run has worked since
}

// environment is all variables of a guest. It never changes.
type environment struct {
	variables map[string]string
	logins    string            // the secret of --basic-auth, which guests don't get
	salt      string            // see [rpc.PreviewSalt]
	versions  map[string]string // of the secrets, by name
}

func newSecrets(spec *pb.InstanceSpec) *secrets {
	if len(fact.SecretsOf(spec)) == 0 {
		return nil
	}
	return &secrets{turn: make(chan struct{}, 1), offered: make(chan *secretsTrial), renewed: make(chan struct{}, 1)}
}

// env returns the variables of the instance's next guest.
func (i *instance) env() map[string]string {
	if i.secrets == nil {
		return i.rec.Load().GetSpec().GetEnv()
	}
	return i.secrets.now.Load().variables
}

// awaitSecrets fetches the secrets of an instance that is about to run. It waits for a leader who
// has the instance's record, without a time limit: a missing quorum must not use up its retries.
func (s *supervisor) awaitSecrets() error {
	if s.secrets == nil {
		return nil
	}
	for again := (retry.Backoff{First: fetchSecretsAgain, Most: fetchSecretsLate, Jitter: 0.5}); ; {
		env, err := s.agent.fetchSecrets(s.ctx, s.instance)
		if err == nil {
			s.secrets.now.Store(env)
			s.secrets.state.Store(&pb.SecretState{Versions: env.versions})
			return nil
		}
		code := rpc.CodeOf(err)
		temporary := rpc.Retryable(err) || code == rpc.Timeout || code == rpc.InstanceNotFound
		if !temporary || !again.Wait(s.ctx) {
			return fmt.Errorf("fetch secrets: %w", err)
		}
	}
}

// fetchSecrets returns the current environment of an instance.
func (a *Agent) fetchSecrets(ctx context.Context, i *instance) (*environment, error) {
	leader := a.Leader()
	if leader.NodeID == "" {
		return nil, rpc.Errorf(rpc.NoLeader, "node %s knows no leader", a.cfg.NodeName)
	}
	conn := a.peers.Conn(leader.NodeID, leader.Addr)
	ctx, cancel := context.WithTimeout(ctx, fetchSecretsWithin)
	defer cancel()
	resp, err := pb.NewSecretServiceClient(conn).FetchSecrets(ctx, &pb.FetchSecretsRequest{InstanceId: i.id, NodeId: a.cfg.NodeID})
	if err != nil {
		return nil, err
	}
	return i.environmentWith(resp.GetSecrets())
}

// environmentWith returns the instance's variables with some secrets, and masks them in its output.
func (i *instance) environmentWith(secrets map[string]*pb.Secret) (*environment, error) {
	spec := i.rec.Load().GetSpec()
	env := &environment{variables: map[string]string{}, versions: map[string]string{}}
	maps.Copy(env.variables, spec.GetEnv())
	var values []string
	for _, name := range fact.SecretsOf(spec) {
		secret := secrets[name]
		if secret == nil {
			return nil, rpc.Errorf(rpc.InvalidRequest, "the leader's record of instance %s lacks the secret %s", i.id, name)
		}
		env.versions[name], values = secret.GetVersion(), append(values, secret.GetValue())
	}
	env.logins = secrets[spec.GetBasicAuth()].GetValue()
	env.salt = secrets[rpc.PreviewSalt].GetValue()
	for variable, name := range spec.GetSecrets() {
		env.variables[variable] = secrets[name].GetValue()
		if now := i.secrets.now.Load(); now != nil { // the instance may have to keep it
			values = append(values, now.variables[variable])
		}
	}
	i.out.mask.Store(i.out.mask.Load().with(values))
	return env, nil
}

// RenewSecrets implements the RPC of that name.
func (s *agentService) RenewSecrets(ctx context.Context, req *pb.RenewSecretsRequest) (*pb.RenewSecretsResponse, error) {
	a, done := s.agent, make(chan error, 1)
	err := a.obey(ctx, req.GetFence(), func() error {
		i := a.live[req.GetInstanceId()]
		if a.closing || i == nil || i.secrets == nil || i.secrets.state.Load() == nil {
			return rpc.Errorf(rpc.InstanceNotFound, "instance %s has no secrets on node %s now", req.GetInstanceId(), a.cfg.NodeName)
		}
		a.work.Go(func() { done <- a.renew(ctx, i) })
		return nil
	})
	if err != nil {
		return nil, err
	}
	select {
	case err = <-done:
		return &pb.RenewSecretsResponse{}, err
	case <-ctx.Done():
		return nil, rpc.Errorf(rpc.Timeout, "instance %s is still trying its new secrets", req.GetInstanceId())
	}
}

// renew lets an instance try the current values of its secrets, and records the result. Once the
// trial has begun, it outlasts ctx: the next leader needs the result.
func (a *Agent) renew(ctx context.Context, i *instance) error {
	s := i.secrets
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	next, err := a.fetchSecrets(ctx, i)
	if err != nil || maps.Equal(next.versions, fact.TriedSecrets(s.state.Load())) {
		return err
	}
	t := &secretsTrial{before: s.now.Load(), next: next, failure: make(chan string, 1)}
	if r := i.requests.Load(); r != nil && i.rec.Load().GetSpec().GetHttpCheck() == "" && !t.isAlike() {
		t.answered = a.handlers.tryRoute(i.ctx, i, r) == nil
	}
	i.offer(t)
	select {
	case failure := <-t.failure:
		a.recordTrial(i, t, failure)
	case <-i.ctx.Done():
	}
	return nil
}

func (a *Agent) recordTrial(i *instance, t *secretsTrial, failure string) {
	state, event := &pb.SecretState{Versions: t.next.versions}, a.self.event(eventRenewed, i.rec.Load(), nil)
	if failure != "" {
		state = &pb.SecretState{Versions: t.before.versions, FailedVersions: t.next.versions, Error: failure}
		event = a.self.event(eventRenewalFailed, i.rec.Load(), map[string]string{"error": failure})
		i.out.remark("the guest failed with a changed secret, so it keeps the earlier value: %s", failure)
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.secrets.state.Store(state)
	if rec := revise(i.rec.Load()); fact.Live(rec.GetStatus()) && i.ctx.Err() == nil {
		i.followLocked(rec)
		a.recorder.put(rec, event)
	}
}
