package deploy

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// CheckSecrets returns an error that names all secrets that an app needs and the cluster lacks. It
// reads no module, so it can come before the builds.
func CheckSecrets(ctx context.Context, c *client.Client, a *Source) error {
	if a.preview != nil {
		_, err := a.CheckOwnSecrets(ctx, c)
		return err
	}
	err := a.checkSecrets(ctx, c)
	if err != nil && rpc.CodeOf(err) == rpc.InvalidRequest { // a token for other apps sees none of them
		return cmp.Or(refusalOf(ctx, c, a.App), err)
	}
	return err
}

// refusalOf returns the cluster's error if the token isn't for an app. Each token that is limited
// to apps is refused for "". Other errors say nothing, because an empty plan always fails.
func refusalOf(ctx context.Context, c *client.Client, app string) error {
	_, err := client.Ask(ctx, c, c.Apps.PlanRelease, &pb.PlanReleaseRequest{App: app})
	if rpc.CodeOf(err) == rpc.PermissionDenied {
		return err
	}
	return nil
}

// secretsInUse returns the names of the secrets in the app's current release.
func (a *Source) secretsInUse(ctx context.Context, c *client.Client) (names []string, _ error) {
	resp, err := client.Ask(ctx, c, c.Apps.ListApps, &pb.ListAppsRequest{})
	for _, app := range resp.GetApps() {
		if app.GetName() == a.App {
			for _, component := range app.GetComponents() {
				names = append(names, fact.SecretsOf(component.GetSpec())...)
			}
		}
	}
	return names, err
}

func (a *Source) checkSecrets(ctx context.Context, c *client.Client) error {
	if _, err := a.CheckOwnSecrets(ctx, c); err != nil || a.IsTranslated() {
		return err
	}
	var specs []*pb.InstanceSpec
	for _, component := range a.Components {
		spec := &pb.InstanceSpec{
			Name: fact.ComponentName(a.App, component.Name), Secrets: map[string]string{}, BasicAuth: component.Text("basic-auth"),
		}
		for _, word := range flags.SplitCommas(component.Get("secret").Words) {
			variable, name, _ := strings.Cut(word, "=")
			spec.Secrets[variable] = name
		}
		if len(fact.SecretsOf(spec)) > 0 {
			specs = append(specs, spec)
		}
	}
	if len(specs) == 0 {
		return nil
	}
	stored, err := c.FetchSecrets(ctx, "")
	if err != nil {
		return err
	}
	var kept []string                  // a token for apps may keep secrets that it can't list; the leader checks those
	exists := func(name string) bool { // Resolve reports an invalid name, with its place
		return !fact.ValidName(name) || a.OwnsSecret(name) || slices.Contains(kept, name) ||
			slices.ContainsFunc(stored, func(s *pb.SecretStatus) bool { return s.GetName() == name })
	}
	needsForeign := func(spec *pb.InstanceSpec) bool {
		return slices.ContainsFunc(fact.SecretsOf(spec), func(name string) bool {
			return !exists(name) && !fact.NamedAfter(a.App, name)
		})
	}
	if slices.ContainsFunc(specs, needsForeign) {
		if kept, err = a.secretsInUse(ctx, c); err != nil {
			return err
		}
	}
	for _, spec := range specs {
		for _, variable := range slices.Sorted(maps.Keys(spec.GetSecrets())) {
			if value, _ := a.Variable(variable); value == spec.GetSecrets()[variable] && !exists(value) {
				return rpc.Errorf(rpc.InvalidRequest, "%s has the value of $%s where the name of a secret belongs; write `%[2]s: %[2]s`, "+
					"and store the value with `wasmatrix secret set %[2]s`", spec.GetName(), variable)
			}
		}
	}
	if n := slices.IndexFunc(specs, needsForeign); n >= 0 && refusalOf(ctx, c, "") != nil {
		return cmp.Or[error](refusalOf(ctx, c, a.App), rpc.Errorf(rpc.PermissionDenied, "%s adds a secret that this token can't see; "+
			"name the secret %s.NAME, or deploy once with a token for the whole cluster", specs[n].GetName(), a.App))
	}
	if err := fact.MissingSecrets(specs, exists); err != nil {
		return rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	return nil
}
