package deploy

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/cli/client"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// appSecret is a secret of a Spin or Workers app, or of the setting app-secrets. It can get its
// value with the deploy. Later deploys may leave the value out.
type appSecret struct {
	name     string
	value    string // to store; "" if the cluster must have the secret already
	variable string
	place    appfile.Place
	advice   string // how to give the deploy a value
}

// absentSecrets returns the app's own secrets that the cluster doesn't have.
func (a *Source) absentSecrets(ctx context.Context, c *client.Client) ([]appSecret, error) {
	if len(a.secrets) == 0 {
		return nil, nil
	}
	stored, err := c.FetchSecrets(ctx, "")
	return slices.DeleteFunc(slices.Clone(a.secrets), func(s appSecret) bool {
		return slices.ContainsFunc(stored, func(other *pb.SecretStatus) bool { return other.GetName() == s.name })
	}), err
}

// CheckOwnSecrets returns an error if some of the app's own secrets have no value, with the name
// of one of them.
func (a *Source) CheckOwnSecrets(ctx context.Context, c *client.Client) (lacks string, err error) {
	absent, err := a.absentSecrets(ctx, c)
	if err != nil {
		return "", err
	}
	var problems appfile.Problems
	for _, s := range absent {
		if s.value == "" {
			lacks, problems = s.name, append(problems, appfile.Problem{
				Place: s.place,
				Message: fmt.Sprintf("variable %s is required; %s, or run `wasmatrix secret set %s`",
					s.variable, s.advice, s.name),
			})
		}
	}
	if len(problems) > 0 {
		return lacks, rpc.Errorf(rpc.InvalidRequest, "%w", problems)
	}
	return "", nil
}

// planRelease asks what a release would change. It leaves out the secrets that only the deploy
// would create, because the cluster refuses a plan with a missing one.
func (r *Resolved) planRelease(ctx context.Context, c *client.Client) (*pb.PlanReleaseResponse, error) {
	absent, err := r.source.absentSecrets(ctx, c)
	if err != nil {
		return nil, err
	}
	req := proto.CloneOf(&pb.PlanReleaseRequest{App: r.source.App, Components: r.Components})
	for _, component := range req.GetComponents() {
		maps.DeleteFunc(component.GetSpec().GetSecrets(), func(_, name string) bool {
			return slices.ContainsFunc(absent, func(s appSecret) bool { return s.name == name })
		})
	}
	return client.Ask(ctx, c, c.Apps.PlanRelease, req)
}

// givenSecrets returns the secrets that a deploy stores.
func (a *Source) givenSecrets() []appSecret {
	return slices.DeleteFunc(slices.Clone(a.secrets), func(s appSecret) bool { return s.value == "" })
}

// releaseWithSecrets carries out a release with the values of its secret variables. If it fails,
// the secrets stay as they were. It adds what has happened to o.
func (r *Resolved) releaseWithSecrets(ctx context.Context, c *client.Client, req *pb.StartReleaseRequest, o *Outcome) error {
	given := r.source.givenSecrets()
	for _, s := range given {
		req.Secrets = append(req.Secrets, &pb.SetSecretRequest{Name: s.name, Value: s.value, Version: uuid.NewString()})
	}
	created, err := r.createSecrets(ctx, c, req.GetSecrets())
	if err == nil {
		o.Release, o.Changed, err = CarryOutRelease(ctx, c, req)
	}
	if err != nil {
		if rpc.FromError(err).Details[Unsettled] == "" {
			removeSecrets(ctx, c, created)
		}
		return err
	}
	// The leader has stored them, unless no component has changed or it has an earlier version.
	for n, s := range req.GetSecrets() {
		resp, err := client.Ask(ctx, c, c.Secrets.SetSecret, s)
		if err != nil {
			return rpc.Errorf(rpc.CodeOf(err), "set the secret %s: %w; deploy again", s.GetName(), err).With(Unsettled, "true")
		}
		if resp.GetChanged() {
			o.newSecrets = true
			c.IO.Remark("stored the variable %s as the secret %s", given[n].variable, s.GetName())
		}
	}
	return nil
}

// createSecrets stores those secrets that the cluster lacks, which no instance can be using. It
// returns their names.
func (r *Resolved) createSecrets(
	ctx context.Context, c *client.Client, all []*pb.SetSecretRequest,
) (created []string, err error) {
	absent, err := r.source.absentSecrets(ctx, c)
	if err != nil {
		return nil, err
	}
	for _, s := range all {
		if !slices.ContainsFunc(absent, func(a appSecret) bool { return a.name == s.GetName() }) {
			continue
		}
		if _, err := client.Ask(ctx, c, c.Secrets.SetSecret, s); err != nil {
			return created, fmt.Errorf("set the secret %s: %w", s.GetName(), err)
		}
		created = append(created, s.GetName())
	}
	return created, nil
}

func removeSecrets(ctx context.Context, c *client.Client, names []string) {
	for _, name := range names {
		if _, err := client.Ask(ctx, c, c.Secrets.RemoveSecret, &pb.RemoveSecretRequest{Name: name}); err != nil {
			c.IO.Remark("the new secret %s stays: %s", name, err)
		}
	}
}
