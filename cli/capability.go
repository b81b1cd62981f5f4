package cli

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/spec"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func permissionHelp() string {
	return "ID is the id of a provider; `wasmatrix provider ls` lists them. PERM depends on its type:\n\n" +
		helpByType(func(h capability.Help) string { return h.Permissions })
}

func capabilityCommand() *cli.Command {
	return &cli.Command{
		Name:      "capability",
		Usage:     "manage the permissions of instances",
		ArgsUsage: "COMMAND",
		Subcommands: []*cli.Command{
			{
				Name:      "grant",
				Usage:     "grant permissions to an instance",
				ArgsUsage: "REF ID=PERM[,PERM...]...",
				Description: refHelp + " The name must belong to only one instance.\n" +
					"Existing permissions stay. " + permissionHelp() + "\n\nExample:\n\n" +
					"    wasmatrix capability grant web kv=kv:read,kv:write http=http:request,http:domain:api.example.com",
				Flags:  client.Flags(),
				Action: client.Action(forInstances("", grantCapability)),
			},
			{
				Name:      "revoke",
				Usage:     "revoke permissions, or a whole capability, from an instance",
				ArgsUsage: "REF ID[=PERM,...]...",
				Description: refHelp + " The name must belong to only one instance.\n" +
					"This affects the guest's next call, and any call that is waiting for a message. Revoking the last http:domain\n" +
					"also revokes http:request, which would otherwise allow all hosts. Revoking what the instance doesn't have\n" +
					"changes nothing. For a single host, bucket or the like, that is an error while the instance has the capability,\n" +
					"because a wider permission may include it.\n\n" +
					"    wasmatrix capability revoke web kv=kv:write\n" +
					"    wasmatrix capability revoke web http",
				Flags:  client.Flags(),
				Action: client.Action(forInstances("", revokeCapability)),
			},
			{
				Name:        "ls",
				Usage:       "list the permissions of an instance",
				ArgsUsage:   "REF",
				Description: refHelp + " The name must belong to only one instance.",
				Flags:       client.Flags(),
				Action:      client.Action(forInstances("", listCapabilities)),
			},
		},
	}
}

func grantCapability(ctx context.Context, c *client.Client) error {
	args := c.Args().Slice()
	if len(args) < 2 {
		return usage.Errorf(c.Context, "%s is missing", []string{"REF", "ID=PERM"}[len(args)])
	}
	grants, err := spec.ParseGrants(c.Context, args[1:])
	if err != nil {
		return err
	}
	resp, err := client.Ask(ctx, c, c.Control.AssignCapability, &pb.AssignCapabilityRequest{Ref: args[0], Grants: grants})
	if err != nil {
		return err
	}
	return printGrants(c, resp.GetInstance())
}

func revokeCapability(ctx context.Context, c *client.Client) error {
	args := c.Args().Slice()
	if len(args) < 2 {
		return usage.Errorf(c.Context, "%s is missing", []string{"REF", "ID"}[len(args)])
	}
	var revoked []*pb.RevokeCapabilityRequest
	for _, word := range args[1:] {
		req := &pb.RevokeCapabilityRequest{Ref: args[0], CapabilityId: word}
		if strings.ContainsAny(word, "=:") { // a permission contains a colon, an id doesn't
			grants, err := spec.ParseGrants(c.Context, []string{word})
			if err != nil {
				return err
			}
			req.CapabilityId, req.Permissions = grants[0].GetCapabilityId(), grants[0].GetPermissions()
		}
		revoked = append(revoked, req)
	}
	before, err := client.Ask(ctx, c, c.Control.QueryInstance, &pb.QueryInstanceRequest{Ref: args[0]})
	if err != nil {
		return err
	}
	i := before.GetInstance()
	var unmatched error
	for n, req := range revoked {
		resp, err := client.Ask(ctx, c, c.Control.RevokeCapability, req)
		if err != nil {
			return err
		}
		if slices.EqualFunc(i.GetGrants(), resp.GetInstance().GetGrants(), func(a, b *pb.Grant) bool { return proto.Equal(a, b) }) {
			if left := leftBeside(req, i); left != "" {
				unmatched = errors.Join(unmatched, rpc.Errorf(rpc.InvalidRequest, "%s doesn't have %s, but %s may allow the same; "+
					"revoke one of these permissions as it is spelled here", args[0], args[1+n], left))
			} else {
				c.IO.Note("%s doesn't have %s, so nothing was revoked", args[0], args[1+n])
			}
		}
		i = resp.GetInstance()
	}
	return errors.Join(printGrants(c, i), unmatched)
}

// leftBeside returns the permissions that an instance has of a capability, if the request is for a
// single host, bucket or the like. A wider permission, such as a wildcard, may include that one.
func leftBeside(req *pb.RevokeCapabilityRequest, i *pb.Instance) string {
	if !slices.ContainsFunc(req.GetPermissions(), func(p string) bool { return strings.Count(p, ":") > 1 }) {
		return ""
	}
	for _, g := range i.GetGrants() {
		if g.GetCapabilityId() == req.GetCapabilityId() {
			return strings.Join(g.GetPermissions(), ",")
		}
	}
	return ""
}

func listCapabilities(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "REF")
	if err != nil {
		return err
	}
	resp, err := client.Ask(ctx, c, c.Control.QueryInstance, &pb.QueryInstanceRequest{Ref: args[0]})
	if err != nil {
		return err
	}
	return printGrants(c, resp.GetInstance())
}

func printGrants(c *client.Client, i *pb.Instance) error {
	grants := api.FromGrants(i.GetGrants())
	if c.IO.JSON {
		return output.JSON(c.IO.Out, grants)
	}
	rows := make([][]string, 0, len(grants))
	for _, g := range grants {
		rows = append(rows, []string{g.CapabilityID, g.ProviderType, strings.Join(g.Permissions, ",")})
	}
	return output.Table(c.IO.Out, []output.Column{
		{Heading: "CAPABILITY"}, {Heading: "TYPE", Spare: 1}, {Heading: "PERMISSIONS"},
	}, rows)
}
