package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/urfave/cli/v2"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/localfile"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func kvCommand() *cli.Command {
	with := func(own ...cli.Flag) []cli.Flag {
		return client.Flags(append(own, &cli.StringFlag{
			Name: "provider", Value: capability.TypeKV, EnvVars: flags.Env("provider"), Usage: "`ID` of the key-value provider",
		})...)
	}
	return &cli.Command{
		Name:      "kv",
		Usage:     "list, read, write and delete key-value data",
		ArgsUsage: "COMMAND",
		Subcommands: []*cli.Command{
			{
				Name: "ls", Usage: "list the buckets, or the keys in one", ArgsUsage: "[BUCKET]",
				Description: "Without BUCKET, the command lists the buckets that the cluster stores itself.",
				Flags: with(&cli.StringFlag{
					Name: "prefix", EnvVars: flags.Env("prefix"), Usage: "only keys that begin with this `TEXT`",
				}),
				Action: client.Action(listKeys),
			},
			{
				Name: "put", Usage: "store a file or a text as a value", ArgsUsage: "BUCKET KEY [FILE]",
				Description: "If FILE is -, the command reads standard input.\n\n" +
					"    wasmatrix kv put shop.api greeting --value hello",
				Flags: with(
					&cli.StringFlag{Name: "value", Usage: "store this `TEXT` instead of a file"},
					&cli.GenericFlag{Name: "ttl", Value: flags.Duration(0), DefaultText: "never", Usage: "the key expires after this `TIME`"},
				),
				Action: client.Action(putKey),
			},
			{
				Name: "get", Usage: "print a value, or save it as a file", ArgsUsage: "BUCKET KEY [FILE]",
				Description: "With -o json, the value is base64-encoded.", Flags: with(), Action: client.Action(getKey),
			},
			{Name: "rm", Usage: "delete a key", ArgsUsage: "BUCKET KEY", Flags: with(), Action: client.Action(removeKey)},
		},
	}
}

// storedKey is the JSON output of the commands for one key.
type storedKey struct {
	Bucket   string `json:"bucket"`
	Key      string `json:"key"`
	Revision uint64 `json:"revision,omitempty"`
	Value    []byte `json:"value,omitempty"`
}

// keyBucket is the JSON output for a bucket.
type keyBucket struct {
	ProviderID string `json:"provider_id"`
	Name       string `json:"name"`
	UsedBytes  int64  `json:"used_bytes"`
	QuotaBytes int64  `json:"quota_bytes"`
}

func keyArguments(c *client.Client, withFile bool) (*pb.KeyTarget, error) {
	var further []string
	if withFile {
		further = []string{"FILE"}
	}
	_, _, err := blobArguments(c, further...)
	return &pb.KeyTarget{ProviderId: c.String("provider"), Bucket: c.Args().First(), Key: c.Args().Get(1)}, err
}

func noKey(at *pb.KeyTarget) error {
	return rpc.Errorf(rpc.InvalidRequest, "bucket %s has no key %q; see `wasmatrix kv ls %[1]s`", at.GetBucket(), at.GetKey())
}

func listKeys(ctx context.Context, c *client.Client) error {
	if c.NArg() == 0 && !c.IsSet("prefix") {
		return listKeyBuckets(ctx, c)
	}
	args, err := usage.Exactly(c.Context, "BUCKET")
	if err != nil {
		return err
	}
	req := &pb.ListKeysRequest{Target: &pb.KeyTarget{ProviderId: c.String("provider"), Bucket: args[0], Key: c.String("prefix")}}
	all, rows := []storedKey{}, [][]string{}
	for more := true; more; {
		resp, err := client.Ask(ctx, c, c.Keys.ListKeys, req)
		if err != nil {
			return err
		}
		for _, key := range resp.GetKeys() {
			all, rows, req.After = append(all, storedKey{Bucket: args[0], Key: key}), append(rows, []string{key}), key
		}
		more = resp.GetMore()
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, all)
	}
	return output.Table(c.IO.Out, []output.Column{{Heading: "KEY"}}, rows)
}

func listKeyBuckets(ctx context.Context, c *client.Client) error {
	resp, err := client.Ask(ctx, c, c.Data.ListKeyBuckets, &pb.ListKeyBucketsRequest{})
	if err != nil {
		return err
	}
	all, rows := []keyBucket{}, [][]string{}
	for _, b := range resp.GetBuckets() {
		if !c.IsSet("provider") || b.GetProviderId() == c.String("provider") {
			all = append(all, keyBucket{b.GetProviderId(), b.GetName(), b.GetUsedBytes(), b.GetQuotaBytes()})
			rows = append(rows, []string{
				b.GetName(), b.GetProviderId(), output.Size(uint64(b.GetUsedBytes())), output.Size(uint64(b.GetQuotaBytes())),
			})
		}
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, all)
	}
	return output.Table(c.IO.Out, []output.Column{{Heading: "BUCKET"}, {Heading: "PROVIDER"}, {Heading: "SIZE"},
		{Heading: "QUOTA"}}, rows)
}

func putKey(ctx context.Context, c *client.Client) error {
	at, err := keyArguments(c, !c.IsSet("value"))
	if err != nil {
		return err
	}
	req := &pb.PutKeyRequest{Target: at, Value: []byte(c.String("value")), Ttl: durationpb.New(c.Duration("ttl"))}
	if !c.IsSet("value") {
		file, size, err := localfile.Open(c.Args().Get(2))
		if err != nil {
			return fmt.Errorf("%w; to store a text, use --value", err)
		}
		defer file.Close()
		if size > capability.MaxValue {
			return rpc.Errorf(rpc.InvalidRequest, "a value has at most %s; store a larger file as a blob",
				output.Size(capability.MaxValue))
		}
		if req.Value, err = io.ReadAll(io.NewSectionReader(file, 0, size)); err != nil {
			return err
		}
	}
	resp, err := client.Ask(ctx, c, c.Keys.PutKey, req)
	if err != nil {
		return err
	}
	return c.IO.Result(storedKey{at.GetBucket(), at.GetKey(), resp.GetRevision(), nil}, "stored %s", at.GetKey())
}

func getKey(ctx context.Context, c *client.Client) error {
	at, err := keyArguments(c, c.NArg() > 2)
	if err != nil {
		return err
	}
	resp, err := client.Ask(ctx, c, c.Keys.GetKey, &pb.GetKeyRequest{Target: at})
	switch value := resp.GetValue(); {
	case err != nil:
		return err
	case resp.GetRevision() == 0:
		return noKey(at)
	case c.NArg() == 2 && (c.IO.JSON || output.ScreenOf(c.IO.Out).Terminal):
		return c.IO.Result(storedKey{at.GetBucket(), at.GetKey(), resp.GetRevision(), value}, "%s", value)
	}
	_, err = c.WriteFile(ctx, cmp.Or(c.Args().Get(2), localfile.Stdio), func(_ context.Context, file *localfile.Output) error {
		_, err := file.Write(resp.GetValue())
		return err
	})
	return err
}

func removeKey(ctx context.Context, c *client.Client) error {
	at, err := keyArguments(c, false)
	if err != nil {
		return err
	}
	switch resp, err := client.Ask(ctx, c, c.Keys.DeleteKey, &pb.DeleteKeyRequest{Target: at}); {
	case err != nil:
		return err
	case !resp.GetExisted():
		return noKey(at)
	}
	return c.IO.Result(storedKey{Bucket: at.GetBucket(), Key: at.GetKey()}, "deleted %s", at.GetKey())
}
