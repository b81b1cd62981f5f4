package cli

import (
	"context"
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/localfile"
	"github.com/wasmatrix/wasmatrix/cli/oci"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/upload"
	"github.com/wasmatrix/wasmatrix/cli/usage"
)

func modulePullCommand() *cli.Command {
	return &cli.Command{
		Name:      "pull",
		Usage:     "copy a module from an OCI registry to the cluster, or to a file",
		ArgsUsage: "IMAGE [FILE]",
		Description: "IMAGE is REGISTRY/REPOSITORY:TAG or REGISTRY/REPOSITORY@sha256:DIGITS. Credentials come from\n" +
			"`docker login`. Without FILE, the module is stored in the cluster, as by `wasmatrix module push`. With\n" +
			"FILE, or - for standard output, no cluster is needed. The run and deploy commands pull images\n" +
			"automatically.\n\n" +
			"    wasmatrix module pull ghcr.io/example/hello:1.2\n" +
			"    wasmatrix module pull ghcr.io/example/hello:1.2 hello.wasm",
		Flags:  client.Flags(),
		Action: client.Action(client.Interruptible(pullModule)),
	}
}

func pullModule(ctx context.Context, c *client.Client) error {
	if c.Args().Len() > 1 {
		return pullToFile(ctx, c)
	}
	args, err := usage.Exactly(c.Context, "IMAGE")
	if err != nil {
		return err
	}
	if _, err := oci.Parse(args[0]); err != nil {
		return usage.Errorf(c.Context, "%s", err)
	}
	file, err := upload.Download(ctx, c, args[0])
	if err != nil {
		return err
	}
	defer file.Close()
	return storeModule(ctx, c, file)
}

func pullToFile(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "IMAGE", "FILE")
	if err != nil {
		return err
	}
	if _, err := oci.Parse(args[0]); err != nil {
		return usage.Errorf(c.Context, "%s", err)
	}
	file, err := upload.Download(ctx, c, args[0])
	if err != nil {
		return err
	}
	defer file.Close()
	saved, err := localfile.Save(ctx, c.IO, args[1], func(_ context.Context, to *localfile.Output) error {
		_, err := io.Copy(struct{ io.Writer }{to}, file.File)
		return err
	})
	if err != nil {
		return err
	}
	if c.IO.JSON {
		return output.JSON(saved.Report, copiedModule{file.Hash, file.Size, file.Image.String()})
	}
	_, err = fmt.Fprintf(saved.Report, "%s  %s, in %s\n", file.Hash, output.Size(uint64(file.Size)), output.Clean(args[1]))
	return err
}

// copiedModule is the JSON output of a copy between a file and a registry.
type copiedModule struct {
	ModuleHash string `json:"module_hash"`
	SizeBytes  int64  `json:"size_bytes"`
	Image      string `json:"image"`
}

func pushToRegistry(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "FILE", "IMAGE")
	if err != nil {
		return err
	}
	if oci.Is(args[0]) {
		return usage.Errorf(c.Context, "%s is an image; the file comes first, as in `wasmatrix module push app.wasm %[1]s`", args[0])
	}
	to, err := oci.Parse(args[1])
	if err != nil {
		return usage.Errorf(c.Context, "%s", err)
	}
	file, err := upload.OpenOrBuild(ctx, c, args[0])
	if err != nil {
		return err
	}
	defer file.Close()
	image, err := upload.Publish(ctx, c, file, to)
	if err != nil {
		return err
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, copiedModule{file.Hash, file.Size, image.String()})
	}
	_, err = fmt.Fprintln(c.IO.Out, image)
	return err
}
