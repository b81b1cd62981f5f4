package cli

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/deploy"
	"github.com/wasmatrix/wasmatrix/cli/localfile"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/cli/view"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/textfile"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// importSecrets stores all values before it waits for instances, because a guest may work only with
// all new values together.
func importSecrets(ctx context.Context, c *client.Client) error {
	values, err := readSecretsFile(c)
	if err != nil {
		return err
	}
	if err := skipEmpty(ctx, c, values); err != nil {
		return err
	}
	names := slices.Sorted(maps.Keys(values))
	for n, name := range names {
		if err := storeSecret(ctx, c, name, values[name]); err != nil {
			return fmt.Errorf("%d of %d secrets are stored: %w", n, len(names), err)
		}
	}
	all, err := awaitSecrets(ctx, c, names...)
	if err != nil {
		return err
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, all)
	}
	return view.SecretTable(c.IO.Out, all)
}

// skipEmpty removes the empty values. It returns an error if a secret would keep its value instead.
func skipEmpty(ctx context.Context, c *client.Client, values map[string]string) error {
	stored, err := c.FetchSecrets(ctx, "")
	if err != nil {
		return err
	}
	for _, s := range stored {
		if value, inFile := values[s.GetName()]; inFile && value == "" {
			return rpc.Errorf(rpc.InvalidRequest, "%s is empty, but the secret would keep its value; delete that line, or run "+
				"`wasmatrix secret rm %[1]s`. Nothing was changed", s.GetName())
		}
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if values[name] == "" {
			c.IO.Remark("%s is empty, so it is skipped", name)
			delete(values, name)
		}
	}
	return nil
}

// readSecretsFile returns the valid and the empty secrets in the file of the command line, by name.
func readSecretsFile(c *client.Client) (map[string]string, error) {
	path := c.Args().First()
	if c.NArg() != 1 || strings.Contains(path, "=") { // this error quotes nothing, because it may be a value
		return nil, usage.Errorf(c.Context, "give one FILE with lines KEY=VALUE, or - for standard input")
	}
	text, err := textfile.Read(path)
	if path == localfile.Stdio {
		path = "standard input"
		if text, err = textfile.ReadAll(io.LimitReader(c.App.Reader, textfile.MaxBytes)); len(text) > longestSecret {
			err = fmt.Errorf("standard input is larger than %s", output.Size(longestSecret))
		}
	}
	if err != nil {
		return nil, usage.Errorf(c.Context, "%s", err)
	}
	values, err := appfile.ParseEnv(path, text)
	if err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	empty := true
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if values[name] == "" {
			continue
		}
		empty = false
		if err := fact.ValidateSecret(name, values[name]); err != nil {
			return nil, usage.Errorf(c.Context, "%s: %.64s: %s", path, name, err)
		}
		if why := deploy.Misread(text, values, name); why != "" {
			return nil, usage.Errorf(c.Context, "%s: %s", path, why)
		}
	}
	if empty {
		return nil, usage.Errorf(c.Context, "%s has no line KEY=VALUE with a value", path)
	}
	return values, nil
}
