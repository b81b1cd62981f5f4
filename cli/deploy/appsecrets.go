package deploy

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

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
	howToEnd string // how to deploy without the secret
	inFile   string // its name in an env file, if that isn't variable
	emptied  bool   // the deploy has an empty value for it
	optional bool   // the app runs without it
	idle     bool   // the current release doesn't use its stored value

	// These come from [Source.compareSecrets].
	same    bool // the cluster has that value
	guarded bool // the user must agree to the change
	unknown bool // the cluster hasn't compared it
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
// of one of them. It is an error, too, if the deploy empties one that has a value: a secret can't
// be empty, and a variable that CI has failed to fill must not switch a password off.
func (a *Source) CheckOwnSecrets(ctx context.Context, c *client.Client) (lacks string, err error) {
	absent, err := a.absentSecrets(ctx, c)
	if err != nil {
		return "", err
	}
	var report appfile.Report
	for _, s := range a.secrets {
		switch stored := !slices.Contains(absent, s); {
		case stored && s.emptied:
			report.Reject(s.place, "variable %s is empty, but the app would keep the value of the secret %s; to end it, %s; "+
				"to keep it, pass no value", s.variable, s.name, s.howToEnd)
		case !stored && s.value == "" && !s.optional && a.preview == nil: // a preview runs without those that it lacks
			lacks = s.name
			report.Reject(s.place, "variable %s is required; %s, or run `wasmatrix secret set %s`", s.variable, s.advice, s.name)
		}
	}
	if err := report.Err(); err != nil {
		return lacks, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	return "", nil
}

// compareSecrets asks the cluster what the values of a deploy would change. If the token may not
// know, it marks them as unknown.
func (a *Source) compareSecrets(ctx context.Context, c *client.Client) error {
	absent, err := a.absentSecrets(ctx, c)
	if err != nil {
		return err
	}
	refused := false
	for n := range a.secrets {
		s := &a.secrets[n]
		if s.value == "" || slices.Contains(absent, *s) {
			continue
		}
		if refused {
			s.unknown = true
			continue
		}
		resp, err := client.Ask(ctx, c, c.Secrets.CompareSecret, &pb.CompareSecretRequest{Name: s.name, Value: s.value})
		switch {
		case err == nil:
			s.same, s.guarded, s.unknown = !resp.GetDiffers(), resp.GetGuarded(), false
		case rpc.UnknownMethod(err): // a leader of 0.7 records no origins
			s.guarded, s.unknown = true, true
		case rpc.CodeOf(err) == rpc.PermissionDenied:
			s.unknown, refused = true, true
		default:
			return fmt.Errorf("compare the secret %s: %w", s.name, err)
		}
	}
	return nil
}

// secretNames returns the names of the secrets with a value for which a condition holds.
func (a *Source) secretNames(matches func(appSecret) bool) (names []string) {
	for _, s := range a.givenSecrets() {
		if matches(s) {
			names = append(names, s.name)
		}
	}
	return names
}

// changingSecrets returns the names of the secrets that are known to get a new value.
func (a *Source) changingSecrets() []string {
	return a.secretNames(func(s appSecret) bool { return !s.same && !s.unknown })
}

// overwrittenSecrets names the secrets whose values a deploy must not replace without asking.
func (a *Source) overwrittenSecrets() (all []caution) {
	if names := a.secretNames(func(s appSecret) bool { return s.guarded && !s.unknown }); len(names) > 0 && !a.isDev() {
		all = append(all, caution{"the deploy overwrites secrets that were set in another way, such as `secret set`: " +
			strings.Join(names, ", ") + "; to keep the stored values, deploy without these variables", required})
	}
	if names := a.secretNames(func(s appSecret) bool { return s.guarded && s.unknown }); len(names) > 0 {
		all = append(all, caution{"the deploy may overwrite secrets, and the leader is too old to compare them: " +
			strings.Join(names, ", ") + "; to keep the stored values, deploy without these variables", required})
	}
	return all
}

// planRelease asks what a release would change. It leaves out the secrets that only the deploy
// would create, because the cluster refuses a plan with a missing one.
func (r *Resolved) planRelease(ctx context.Context, c *client.Client) (*pb.PlanReleaseResponse, error) {
	absent, err := r.source.absentSecrets(ctx, c)
	if err != nil {
		return nil, err
	}
	req := proto.CloneOf(&pb.PlanReleaseRequest{App: r.source.App, Components: r.Components, Secrets: r.source.changingSecrets()})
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
	// This asks which ones the release has stored. A leader of version 0.7 stores the others only now.
	for n, s := range req.GetSecrets() {
		resp, err := client.Ask(ctx, c.Patient(), c.Secrets.SetSecret, s)
		if err != nil {
			return rpc.Errorf(rpc.CodeOf(err), "set the secret %s: %w; deploy again", s.GetName(), err).With(Unsettled, "true")
		}
		if resp.GetChanged() {
			o.newSecrets = true
			c.IO.Remark("stored the variable %s as the secret %s", given[n].variable, s.GetName())
		}
	}
	if !o.Changed {
		return r.repeatSetUps(ctx, c, o)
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
