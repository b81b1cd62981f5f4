package deploy

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/appfile/spin"
	"github.com/wasmatrix/wasmatrix/cli/client"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// The secret variables of a Spin app get their values with the deploy, unlike the secrets of an
// app file. Later deploys may leave the values out.

// absentSecrets returns the secrets of a Spin app that the cluster doesn't have.
func (a *Source) absentSecrets(ctx context.Context, c *client.Client) ([]spin.Secret, error) {
	if a.spin == nil || len(a.spin.Secrets) == 0 {
		return nil, nil
	}
	stored, err := c.FetchSecrets(ctx, "")
	return slices.DeleteFunc(slices.Clone(a.spin.Secrets), func(s spin.Secret) bool {
		return slices.ContainsFunc(stored, func(other *pb.SecretStatus) bool { return other.GetName() == s.Name })
	}), err
}

// CheckSpinSecrets returns an error if secret variables of a Spin app have no value, with the name
// of one of their secrets.
func (a *Source) CheckSpinSecrets(ctx context.Context, c *client.Client) (lacks string, err error) {
	absent, err := a.absentSecrets(ctx, c)
	if err != nil {
		return "", err
	}
	var problems appfile.Problems
	for _, s := range absent {
		if s.Value == "" {
			lacks, problems = s.Name, append(problems, appfile.Problem{
				Place: s.Variable.Place,
				Message: fmt.Sprintf("variable %s is required; set %s, or run `wasmatrix secret set %s`",
					s.Variable.Value, spin.EnvName(s.Variable.Value), s.Name),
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
			return slices.ContainsFunc(absent, func(s spin.Secret) bool { return s.Name == name })
		})
	}
	return client.Ask(ctx, c, c.Apps.PlanRelease, req)
}

// givenSecrets returns the secrets of a Spin app that a deploy stores.
func (a *Source) givenSecrets() []spin.Secret {
	if a.spin == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(a.spin.Secrets), func(s spin.Secret) bool { return s.Value == "" })
}

// storeSecrets stores the values of secret variables. It changes nothing for a release that the
// cluster would refuse.
func (r *Resolved) storeSecrets(ctx context.Context, c *client.Client) error {
	given := r.source.givenSecrets()
	if len(given) == 0 {
		return nil
	}
	if err := r.checkFit(ctx, c); err != nil {
		return err
	}
	for _, s := range given {
		req := &pb.SetSecretRequest{Name: s.Name, Value: s.Value, Version: uuid.NewString()}
		resp, err := client.Ask(ctx, c, c.Secrets.SetSecret, req)
		if err != nil {
			return fmt.Errorf("set the secret %s: %w", s.Name, err)
		}
		if resp.GetChanged() {
			c.IO.Remark("stored the variable %s as the secret %s", s.Variable.Value, s.Name)
		}
	}
	return nil
}
