package cli

import (
	"context"
	"fmt"
	"io"
	"mime"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/bucket"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/localfile"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/blob"
)

func blobCommand() *cli.Command {
	with := func(own ...cli.Flag) []cli.Flag {
		return client.Flags(append(own, &cli.StringFlag{
			Name: "provider", Value: capability.TypeBlob, EnvVars: flags.Env("provider"), Usage: "`ID` of the blob provider",
		})...)
	}
	recursive := func() cli.Flag {
		return &cli.BoolFlag{Name: "recursive", Aliases: []string{"r"}, Usage: "treat KEY as a directory; / is the whole bucket"}
	}
	return &cli.Command{
		Name:      "blob",
		Usage:     "list, upload, download and delete blobs",
		ArgsUsage: "COMMAND",
		Subcommands: []*cli.Command{
			{
				Name: "ls", Usage: "list the buckets, or the blobs in one", ArgsUsage: "[BUCKET]",
				Description: "An app's bucket has the name of the app. Without BUCKET, the command lists the buckets that the cluster\n" +
					"stores itself, but not those of the backend s3://.",
				Flags:  with(&cli.StringFlag{Name: "prefix", EnvVars: flags.Env("prefix"), Usage: "only keys that begin with this `TEXT`"}),
				Action: client.Action(listBlobs),
			},
			{
				Name: "put", Usage: "store a file as a blob, or all files of a directory", ArgsUsage: "BUCKET KEY FILE",
				Description: "An existing blob with the same key is replaced. If FILE is -, the command reads standard input.\n\n" +
					"    wasmatrix blob put shop images/logo.png logo.png\n" +
					"    wasmatrix blob put -r shop images ./images",
				Flags: with(
					&cli.StringFlag{
						Name: "content-type", DefaultText: "from the key's extension, else from the content",
						EnvVars: flags.Env("content-type"), Usage: "content type of the blob, as a `TEXT` such as image/png",
					},
					&cli.StringSliceFlag{Name: "metadata", EnvVars: flags.Env("metadata"), Usage: "`NAME=VALUE` of metadata; repeatable"},
					recursive(),
				),
				Action: client.Action(putBlob),
			},
			{
				Name: "get", Usage: "save a blob as a file, or many in a directory", ArgsUsage: "BUCKET KEY FILE",
				Description: "The file appears when the download is complete. If FILE is -, the blob goes to standard output.",
				Flags:       with(recursive()), Action: client.Action(getBlob),
			},
			{
				Name: "rm", Usage: "delete a blob, or a directory of them", ArgsUsage: "BUCKET KEY",
				Flags:  with(recursive(), &cli.BoolFlag{Name: "yes", Usage: "delete a directory without asking"}),
				Action: client.Action(removeBlob),
			},
			blobMoveCommand(),
			{
				Name: "status", Usage: "show where the contents of blobs are, and how far a move is", ArgsUsage: " ",
				Flags: client.Flags(), Action: client.Action(blobStatus),
			},
		},
	}
}

// blobArguments returns the arguments BUCKET, KEY and further ones, and opens the bucket.
func blobArguments(c *client.Client, further ...string) (b blob.Bucket, args []string, err error) {
	if args, err = usage.Exactly(c.Context, append([]string{"BUCKET", "KEY"}, further...)...); err != nil {
		return b, nil, err
	}
	for _, err := range []error{capability.ValidateBucket(args[0]), capability.ValidateKey(args[1])} {
		if err != nil {
			return b, nil, usage.Errorf(c.Context, "%s", err)
		}
	}
	return bucket.Open(c, c.String("provider"), args[0]), args, nil
}

func listBlobs(ctx context.Context, c *client.Client) error {
	if c.Args().Len() == 0 && !c.IsSet("prefix") {
		return listBuckets(ctx, c)
	}
	args, err := usage.Exactly(c.Context, "BUCKET")
	if err != nil {
		return err
	}
	all, rows := []api.Blob{}, [][]string{}
	for info, err := range bucket.Open(c, c.String("provider"), args[0]).List(ctx, c.String("prefix")) {
		if err != nil {
			return err
		}
		all = append(all, api.FromBlob(blob.Describe(info)))
		rows = append(rows, []string{info.Key, output.Size(uint64(info.Size)), info.ContentType, output.ToSecond(&info.Modified)})
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, all)
	}
	columns := []output.Column{{Heading: "KEY"}, {Heading: "SIZE"}, {Heading: "TYPE"}, {Heading: "MODIFIED"}}
	return output.Table(c.IO.Out, columns, rows)
}

func listBuckets(ctx context.Context, c *client.Client) error {
	found, err := bucket.All(ctx, c)
	if err != nil {
		return err
	}
	all := api.FromBlobBuckets(slices.DeleteFunc(found, func(b *pb.BlobBucket) bool {
		return c.IsSet("provider") && b.GetProviderId() != c.String("provider")
	}))
	if c.IO.JSON {
		return output.JSON(c.IO.Out, all)
	}
	var rows [][]string
	for _, b := range all {
		quota := "-"
		if b.QuotaBytes > 0 {
			quota = output.Size(b.QuotaBytes)
		}
		rows = append(rows, []string{b.Name, b.ProviderID, fmt.Sprint(b.Blobs), output.Size(b.SizeBytes), quota})
	}
	return output.Table(c.IO.Out, []output.Column{
		{Heading: "BUCKET"}, {Heading: "PROVIDER"}, {Heading: "BLOBS"}, {Heading: "SIZE"}, {Heading: "QUOTA"},
	}, rows)
}

func putBlob(ctx context.Context, c *client.Client) error {
	b, args, err := blobArguments(c, "FILE")
	if err != nil {
		return err
	}
	o := capability.PutOptions{ContentType: c.String("content-type"), Metadata: map[string]string{}}
	for _, pair := range c.StringSlice("metadata") {
		name, value, ok := strings.Cut(pair, "=")
		if o.Metadata[name] = value; !ok {
			return usage.Errorf(c.Context, "--metadata %q: want NAME=VALUE", pair)
		}
	}
	if c.Bool("recursive") {
		return putDirectory(ctx, c, b, prefixOf(args[1]), args[2], o)
	}
	if info, err := os.Stat(args[2]); err == nil && info.IsDir() {
		return fmt.Errorf("%s is a directory; add --recursive to store its files", args[2])
	}
	progress := c.IO.Progress()
	info, err := putFile(ctx, b, args[1], args[2], o, progress)
	if progress.End(); err != nil {
		return err
	}
	return reportBlob(c, c.IO.Out, "stored", info)
}

// putFile stores a file. progress may be nil.
func putFile(
	ctx context.Context, b blob.Bucket, key, name string, o capability.PutOptions, progress *output.Progress,
) (none capability.BlobInfo, _ error) {
	file, size, err := localfile.Open(name)
	if err != nil {
		return none, err
	}
	defer file.Close()
	if o.Size = &size; o.ContentType == "" {
		o.ContentType = contentTypeOf(key, file)
	}
	return b.Put(ctx, key, func() io.Reader {
		return io.TeeReader(io.NewSectionReader(file, 0, size), &sending{progress: progress, size: uint64(size)})
	}, o)
}

// contentTypeOf guesses the content type of a file that gets a key.
func contentTypeOf(key string, file io.ReaderAt) string {
	if known := mime.TypeByExtension(path.Ext(key)); known != "" {
		return known
	}
	head := make([]byte, 512)
	n, _ := file.ReadAt(head, 0) // the upload reports errors
	return http.DetectContentType(head[:n])
}

// sending shows how much of a file was sent.
type sending struct {
	progress   *output.Progress
	sent, size uint64
}

func (s *sending) Write(data []byte) (int, error) {
	if s.sent += uint64(len(data)); s.progress != nil {
		s.progress.Show("sent %s of %s", output.Size(s.sent), output.Size(s.size))
	}
	return len(data), nil
}

func reportBlob(c *client.Client, to io.Writer, done string, info capability.BlobInfo) error {
	if c.IO.JSON {
		return output.JSON(to, api.FromBlob(blob.Describe(info)))
	}
	_, err := fmt.Fprintf(to, "%s %s  %s  %s\n", done, output.Clean(info.Key), output.Size(uint64(info.Size)),
		output.Clean(info.ContentType))
	return err
}

func getBlob(ctx context.Context, c *client.Client) error {
	b, args, err := blobArguments(c, "FILE")
	if err != nil {
		return err
	}
	if c.Bool("recursive") {
		return getDirectory(ctx, c, b, prefixOf(args[1]), args[2])
	}
	var info capability.BlobInfo
	file, err := c.WriteFile(ctx, args[2], func(ctx context.Context, file *localfile.Output) error {
		open, err := b.Get(ctx, args[1])
		if err != nil {
			return err
		}
		defer open.Close()
		info = open.BlobInfo
		_, err = io.CopyBuffer(struct{ io.Writer }{file}, open, make([]byte, blob.PieceSize)) // ReadFrom would show no progress
		return err
	})
	if err != nil {
		return err
	}
	return reportBlob(c, file.Report, "saved", info)
}

func removeBlob(ctx context.Context, c *client.Client) error {
	b, args, err := blobArguments(c)
	if err != nil {
		return err
	}
	if c.Bool("recursive") {
		return removeDirectory(ctx, c, b, prefixOf(args[1]))
	}
	existed, err := b.Delete(ctx, args[1])
	switch {
	case err != nil:
		return err
	case !existed:
		return rpc.Errorf(rpc.InvalidRequest, "%w; see `wasmatrix blob ls %s`", capability.NoBlob(args[0], args[1]), args[0])
	case c.IO.JSON:
		return output.JSON(c.IO.Out, map[string]string{"bucket": args[0], "key": args[1]})
	}
	_, err = fmt.Fprintf(c.IO.Out, "deleted %s\n", output.Clean(args[1]))
	return err
}
