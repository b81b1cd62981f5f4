package deploy

import (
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
	if a.preview != nil { // it runs without those that it lacks
		return nil
	}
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
	exists := func(name string) bool { // Resolve reports an invalid name, with its place
		return !fact.ValidName(name) || a.OwnsSecret(name) ||
			slices.ContainsFunc(stored, func(s *pb.SecretStatus) bool { return s.GetName() == name })
	}
	for _, spec := range specs {
		for _, variable := range slices.Sorted(maps.Keys(spec.GetSecrets())) {
			if value, _ := a.Variable(variable); value == spec.GetSecrets()[variable] && !exists(value) {
				return rpc.Errorf(rpc.InvalidRequest, "%s has the value of $%s where the name of a secret belongs; write `%[2]s: %[2]s`, "+
					"and store the value with `wasmatrix secret set %[2]s`", spec.GetName(), variable)
			}
		}
	}
	if err := fact.MissingSecrets(specs, exists); err != nil {
		return rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	return nil
}
