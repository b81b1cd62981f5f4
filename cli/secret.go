package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/charmbracelet/x/term"
	"github.com/google/uuid"
	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/exit"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/localfile"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/cli/view"
	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/controlplane/renewal"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/textfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// secretLook is how often `secret set` asks how many instances have the new value.
	secretLook = 100 * time.Millisecond
	// longestSecret is how much of a value is read, in bytes. The leader's limit is lower.
	longestSecret = 1 << 20
)

func secretCommand() *cli.Command {
	return &cli.Command{
		Name:      "secret",
		Usage:     "manage passwords and keys for guests",
		ArgsUsage: "COMMAND",
		Subcommands: []*cli.Command{
			{
				Name:      "set",
				Usage:     "create or change a secret",
				ArgsUsage: "NAME [VALUE|@FILE|-]",
				Description: "Without a value, or with -, the command reads standard input; a terminal doesn't show what you type. A\n" +
					"line break at the end of the input or file is dropped. No command prints the value again.\n\n" +
					"Instances that use the secret restart their guests, one after the other, and the command waits for that.\n" +
					"If an instance fails with the new value, the secret and all instances return to the old value, and the\n" +
					"command fails. It waits for each instance as long as a start may take, unless you set --timeout.\n\n" +
					"    wasmatrix secret set api-key\n" +
					"    wasmatrix secret set tls-key @key.pem\n" +
					"    wasmatrix run --secret API_KEY=api-key fetch.wasm",
				Flags: client.Flags(), Action: client.Action(setSecret),
			},
			{
				Name: "undo", Usage: "give a secret its previous value again", ArgsUsage: "NAME",
				Description: "The cluster keeps replaced values for up to 7 days, and never shows them. The command works like\n" +
					"`wasmatrix secret set` with that value, so a second undo takes back the first.",
				Flags: client.Flags(), Action: client.Action(undoSecret),
			},
			{
				Name: "import", Usage: "create or change a secret for each line of a .env file", ArgsUsage: "FILE",
				Description: "FILE has lines KEY=VALUE, as for `deploy --env-file`; - is standard input. Each key becomes the name of a\n" +
					"secret. If a line is invalid, refers to another variable, or empties a secret, nothing is changed.\n\n" +
					"    wasmatrix secret import production.env",
				Flags: client.Flags(), Action: client.Action(importSecrets),
			},
			{
				Name: "ls", Usage: "list secrets and who uses them, without their values", ArgsUsage: " ",
				Flags: client.Flags(), Action: client.Action(listSecrets),
			},
			{
				Name: "rm", Usage: "delete a secret that no instance uses", ArgsUsage: "NAME",
				Flags: client.Flags(), Action: client.Action(removeSecret),
			},
		},
	}
}

func setSecret(ctx context.Context, c *client.Client) error {
	name := c.Args().First()
	switch { // these errors quote nothing, because it may be the value
	case name == "":
		return usage.Errorf(c.Context, "NAME is missing")
	case strings.Contains(name, "="):
		return usage.Errorf(c.Context, "NAME contains =; separate the name and the value with a space")
	case c.Args().Len() > 2:
		return usage.Errorf(c.Context, "too many arguments; put a value with spaces in quotes")
	}
	value, err := secretValue(ctx, c, name)
	if err != nil {
		return err
	}
	if value = value[:min(len(value), longestSecret)]; !utf8.ValidString(value) {
		return rpc.Errorf(rpc.InvalidRequest, "the value of secret %s is not text in UTF-8: encode it with base64", name)
	}
	if err := storeSecret(ctx, c, name, value); err != nil {
		return err
	}
	return showRenewal(ctx, c, name)
}

func undoSecret(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "NAME")
	if err != nil {
		return err
	}
	if _, err := secretStatus(ctx, c, args[0]); err != nil {
		return err
	}
	if err := c.Require(ctx, feature.EarlierSecrets); err != nil {
		return err
	}
	req := &pb.SetSecretRequest{Name: args[0], Undo: true, Version: uuid.NewString()}
	if _, err := client.Ask(ctx, c, c.Secrets.SetSecret, req); err != nil {
		return err
	}
	return showRenewal(ctx, c, args[0])
}

// showRenewal waits until the instances have the value of a secret, and prints its status.
func showRenewal(ctx context.Context, c *client.Client, name string) error {
	all, err := awaitSecrets(ctx, c, name)
	if err != nil {
		return err
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, all[0])
	}
	return view.SecretTable(c.IO.Out, all)
}

func storeSecret(ctx context.Context, c *client.Client, name, value string) error {
	resp, err := client.Ask(ctx, c, c.Secrets.SetSecret, &pb.SetSecretRequest{Name: name, Value: value, Version: uuid.NewString()})
	if err == nil && !resp.GetChanged() {
		c.IO.Note("secret %s has this value already", name)
	}
	return err
}

// awaitSecrets is [awaitSecret] for each name. It outlasts the loss of a host.
func awaitSecrets(ctx context.Context, c *client.Client, names ...string) ([]api.Secret, error) {
	all := make([]api.Secret, len(names))
	return all, c.Patient().WithFailover(ctx, func(ctx context.Context, c *client.Client) (err error) {
		for n, name := range names {
			if all[n], err = awaitSecret(ctx, c, name); err != nil {
				return err
			}
		}
		return nil
	})
}

// awaitSecret waits until the instances have tried a new value, and returns an error if one failed.
func awaitSecret(ctx context.Context, c *client.Client, name string) (api.Secret, error) {
	status, err := awaitRenewal(ctx, c, name)
	if err != nil {
		return api.Secret{}, err
	}
	if id := status.GetFailedInstanceId(); id != "" {
		return api.Secret{}, rpc.Errorf(rpc.InvalidRequest, "secret %s: %s; see `wasmatrix logs %s`, and set a value that "+
			"works; `wasmatrix secret import` changes several secrets together", name, status.GetError(), id).With("instance_id", id)
	}
	if n := status.GetOutdated(); n > 0 {
		c.IO.Note("%d of %d instances keep the earlier value, because they have --restart never", n, status.GetInstances())
	}
	return api.FromSecret(status), nil
}

// secretValue returns the value for `secret set`.
func secretValue(ctx context.Context, c *client.Client, name string) (string, error) {
	if given := c.Args().Get(1); c.Args().Len() == 2 && given != localfile.Stdio {
		value, err := flags.ReadValue(given)
		if cause, ok := errors.AsType[*os.PathError](err); ok {
			return "", usage.Errorf(c.Context, "can't read the file after @: %s; if the value itself begins with @, write @@", cause.Err)
		} else if err != nil {
			return "", usage.Errorf(c.Context, "%s", err)
		}
		return value, nil
	}
	if in, ok := c.App.Reader.(*os.File); ok && term.IsTerminal(in.Fd()) {
		return askHidden(ctx, c, in, "Value of "+output.Clean(name)+" (one line, not shown): ")
	}
	raw, err := textfile.ReadAll(io.LimitReader(c.App.Reader, longestSecret))
	if err != nil {
		return "", rpc.Errorf(rpc.InvalidRequest, "read the value from standard input: %w", err)
	}
	return strings.TrimSuffix(strings.TrimSuffix(string(raw), "\n"), "\r"), nil
}

// askHidden reads a line that the terminal doesn't show. Ctrl-C leaves the terminal as it was.
func askHidden(ctx context.Context, c *client.Client, in *os.File, prompt string) (string, error) {
	before, err := term.GetState(in.Fd())
	if err != nil {
		return "", fmt.Errorf("read from the terminal: %w", err)
	}
	ctx, release := exit.UntilEnded(ctx)
	defer release()
	fmt.Fprint(c.IO.Err, prompt)
	defer fmt.Fprintln(c.IO.Err)
	var line []byte
	read := make(chan struct{})
	go func() { // a read can't be interrupted, so it may end with the process
		defer close(read)
		line, err = term.ReadPassword(in.Fd())
	}()
	select {
	case <-read:
		return string(line), err
	case <-ctx.Done():
		return "", cmp.Or(term.Restore(in.Fd(), before), context.Cause(ctx))
	}
}

// awaitRenewal waits until no further instance is going to get the value of a secret.
func awaitRenewal(ctx context.Context, c *client.Client, name string) (*pb.SecretStatus, error) {
	progress := c.IO.Progress()
	defer progress.End()
	patience := c.Timeout
	if !c.IsSet("timeout") {
		patience = renewal.TakeBackWithin
	}
	for last, pending := time.Now(), uint32(0); ; {
		status, err := secretStatus(ctx, c, name)
		switch {
		case err != nil || status.GetPending() == 0:
			return status, err
		case status.GetPending() != pending:
			last, pending = time.Now(), status.GetPending()
		case time.Since(last) > patience:
			return nil, rpc.Errorf(rpc.Timeout, "secret %s is stored, but %d of %d instances don't have it yet; "+
				"the cluster goes on with that, and takes the value back if a guest fails with it within %.0f minutes "+
				"of the change; check the result with `wasmatrix secret ls`",
				name, pending, status.GetInstances(), renewal.TakeBackWithin.Minutes())
		}
		progress.Show("%d of %d instances have the new value", status.GetInstances()-status.GetOutdated(), status.GetInstances())
		if !retry.Pause(ctx, secretLook) {
			return nil, ctx.Err()
		}
	}
}

func listSecrets(ctx context.Context, c *client.Client) error {
	statuses, err := c.FetchSecrets(ctx, "")
	if err != nil {
		return err
	}
	all := make([]api.Secret, 0, len(statuses))
	for _, s := range statuses {
		all = append(all, api.FromSecret(s))
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, all)
	}
	return view.SecretTable(c.IO.Out, all)
}

func removeSecret(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "NAME")
	if err != nil {
		return err
	}
	status, err := secretStatus(ctx, c, args[0])
	if err != nil {
		return err
	}
	if _, err := client.Ask(ctx, c, c.Secrets.RemoveSecret, &pb.RemoveSecretRequest{Name: args[0]}); err != nil {
		return err
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, api.FromSecret(status))
	}
	_, err = fmt.Fprintf(c.IO.Out, "%s  removed\n", output.Clean(status.GetName()))
	return err
}

// secretStatus returns the status of a secret that must exist.
func secretStatus(ctx context.Context, c *client.Client, name string) (*pb.SecretStatus, error) {
	found, err := c.FetchSecrets(ctx, name)
	if err != nil {
		return nil, err
	}
	if len(found) == 0 || name == "" {
		return nil, rpc.Errorf(rpc.InvalidRequest, "there is no secret %q; `wasmatrix secret ls` lists all", name)
	}
	return found[0], nil
}
