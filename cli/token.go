package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/pem"
	"fmt"
	"strings"
	"time"

	"github.com/urfave/cli/v2"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/controlplane/scope"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func tokenCommand() *cli.Command {
	return &cli.Command{
		Name:      "token",
		Usage:     "manage the tokens of users",
		ArgsUsage: "COMMAND",
		Subcommands: []*cli.Command{
			{
				Name:      "create",
				Usage:     "create a token for a user",
				ArgsUsage: " ",
				Description: "The token is printed once. The user signs in with `wasmatrix login ADDRESS --token TOKEN`.\n\n" +
					"    viewer    sees everything, including the output of guests, except keys, blobs and database contents\n" +
					"    operator  also runs and stops instances, and changes their permissions and secrets\n" +
					"    admin     also manages nodes, providers and tokens",
				Flags: client.Flags(
					quietFlag(),
					&cli.StringFlag{
						Name: "role", Value: "operator", EnvVars: flags.Env("role"), Usage: "`ROLE` of the user: viewer, operator or admin",
					},
					&cli.StringFlag{Name: "name", DefaultText: "random", Usage: "`NAME` of the user, unique in the cluster"},
					&cli.StringSliceFlag{Name: "app", Usage: "limit the token to the app `NAME`, which may end with *; repeatable"},
					&cli.StringSliceFlag{Name: "previews", Usage: "limit the token to the previews of `APP`; repeatable"},
					&cli.GenericFlag{
						Name: "ttl", Value: flags.Duration(0), DefaultText: "no expiry", EnvVars: flags.Env("ttl"),
						Usage: "let the token expire after this `TIME`",
					},
				),
				Action: client.Action(createToken),
			},
			{
				Name: "ls", Usage: "list the tokens of users", ArgsUsage: " ", Flags: client.Flags(), Action: client.Action(listTokens),
			},
			{
				Name: "revoke", Usage: "delete a user's token", ArgsUsage: "NAME", Flags: client.Flags(), Action: client.Action(revokeToken),
			},
			{
				Name: "ca", Usage: "print the cluster's CA certificate", ArgsUsage: " ",
				Description: "Other programs verify the cluster with this certificate. NATS clients need it, for example\n" +
					"`nats --tlsca FILE`. It is not secret.",
				Flags: client.Flags(), Action: client.Action(printAuthority),
			},
		},
	}
}

func createToken(ctx context.Context, c *client.Client) error {
	req := &pb.CreateTokenRequest{Name: cmp.Or(c.String("name"), "user-"+strings.ToLower(rand.Text()[:8])), Role: c.String("role")}
	for _, given := range c.StringSlice("app") { // an empty name is an error, and doesn't mean all apps
		req.Apps = append(req.Apps, strings.Split(strings.ReplaceAll(given, ", ", ","), ",")...)
	}
	for _, app := range c.StringSlice("previews") {
		if err := fact.ValidateAppName(app); err != nil {
			return usage.Errorf(c.Context, "--previews: %s", err)
		}
		req.Apps = append(req.Apps, app+scope.OnlyPreviews)
	}
	if ttl := c.Duration("ttl"); ttl != 0 {
		req.ExpiresAt = timestamppb.New(time.Now().Add(ttl))
	}
	// This isn't repeated: the first attempt may have created the token.
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	resp, err := c.Access.CreateToken(ctx, req)
	if err != nil {
		return explainInsecure(err)
	}
	if c.IO.JSON {
		shown := userOf(resp.GetUser())
		shown.Token = resp.GetToken()
		return output.JSON(c.IO.Out, shown)
	}
	if !c.Bool("quiet") {
		c.IO.Note("this token of %q is shown only once", resp.GetUser().GetName())
	}
	_, err = fmt.Fprintln(c.IO.Out, resp.GetToken())
	return err
}

// user is the JSON form of a user.
type user struct {
	Name      string     `json:"name"`
	Role      string     `json:"role"`
	Apps      []string   `json:"apps,omitempty"`
	Token     string     `json:"token,omitempty"`
	CreatedAt time.Time  `json:"created_at"`
	ExpiresAt *time.Time `json:"expires_at"`
}

func userOf(u *pb.User) user {
	shown := user{Name: u.GetName(), Role: u.GetRole(), Apps: u.GetApps(), CreatedAt: u.GetCreatedAt().AsTime()}
	if u.GetExpiresAt() != nil {
		at := u.GetExpiresAt().AsTime()
		shown.ExpiresAt = &at
	}
	return shown
}

func listTokens(ctx context.Context, c *client.Client) error {
	resp, err := client.Ask(ctx, c, c.Access.ListTokens, &pb.ListTokensRequest{})
	if err != nil {
		return explainInsecure(err)
	}
	all := make([]user, 0, len(resp.GetUsers()))
	rows := make([][]string, 0, len(resp.GetUsers()))
	for _, u := range resp.GetUsers() {
		one := userOf(u)
		all = append(all, one)
		expires := "never"
		if one.ExpiresAt != nil {
			expires = one.ExpiresAt.Format(time.RFC3339)
		}
		if len(one.Apps) > 0 {
			one.Role += " of " + strings.Join(one.Apps, ", ")
		}
		rows = append(rows, []string{one.Name, one.Role, one.CreatedAt.Format(time.RFC3339), expires})
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, all)
	}
	return output.Table(c.IO.Out, []output.Column{
		{Heading: "NAME"}, {Heading: "ROLE"}, {Heading: "CREATED", Spare: 1}, {Heading: "EXPIRES"},
	}, rows)
}

func printAuthority(ctx context.Context, c *client.Client) error {
	resp, err := client.Ask(ctx, c, c.Access.GetAuthority, &pb.GetAuthorityRequest{})
	if err != nil {
		return explainInsecure(err)
	}
	cert := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: resp.GetCertificate()})
	if c.IO.JSON {
		return output.JSON(c.IO.Out, map[string]string{"certificate": string(cert)})
	}
	_, err = c.IO.Out.Write(cert)
	return err
}

func revokeToken(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "NAME")
	if err != nil {
		return err
	}
	if _, err := client.Ask(ctx, c, c.Access.RevokeToken, &pb.RevokeTokenRequest{Name: args[0]}); err != nil {
		return explainInsecure(err)
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, map[string]string{"name": args[0], "state": "revoked"})
	}
	_, err = fmt.Fprintf(c.IO.Out, "revoked the token of %s\n", output.Clean(args[0]))
	return err
}

func quietFlag() cli.Flag {
	return &cli.BoolFlag{
		Name: "quiet", Aliases: []string{"q"}, EnvVars: flags.Env("quiet"), Usage: "print only the token",
	}
}

// explainInsecure replaces the error of a cluster that has no AccessService.
func explainInsecure(err error) error {
	if rpc.UnknownMethod(err) {
		return rpc.Errorf(rpc.InvalidRequest, "this cluster has no authentication, so neither nodes nor users need a token; "+
			"to change that, create a new one with `wasmatrix agent --join-token`")
	}
	return err
}
