package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/localfile"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/operator/snapshotfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func snapshotCommand() *cli.Command {
	return &cli.Command{
		Name:      "snapshot",
		Usage:     "back up and restore the cluster",
		ArgsUsage: "COMMAND",
		Subcommands: []*cli.Command{
			{
				Name:      "save",
				Usage:     "save metadata, keys and databases to a file",
				ArgsUsage: "FILE",
				Description: "Saves nodes, providers, settings, secrets and tokens, and the replicated keys and databases, but no\n" +
					"instances, modules or output. FILE is replaced atomically; - is standard output. Only you can read it: it\n" +
					"contains the key of the cluster's authority, and passwords of providers.",
				Flags:  client.Flags(metadataOnlyFlag()),
				Action: client.Action(saveSnapshot),
			},
			{
				Name:        "inspect",
				Usage:       "check a snapshot file and show what it contains",
				ArgsUsage:   "FILE",
				Description: "Reads the whole file, and fails if it is damaged or incomplete. It needs no cluster.",
				Flags:       []cli.Flag{flags.Output()},
				Action:      inspectSnapshot,
			},
			{
				Name:      "restore",
				Usage:     "restore metadata, keys and databases from a file",
				ArgsUsage: "FILE",
				Description: "Replaces providers and settings with those in the file. Existing nodes stay, and missing ones are added. No\n" +
					"instance is started. An instance stops only if the file records that its node was declared lost, and the\n" +
					"cluster no longer knows that.\n\n" +
					"Databases and buckets of keys are restored if the cluster lacks them. The others keep their current data,\n" +
					"unless you confirm or add --overwrite. If the command is interrupted, run it again.\n\n" +
					"To keep your tokens on new hosts, start the first node with `wasmatrix agent --bootstrap-from FILE`.",
				Flags: client.Flags(
					&cli.BoolFlag{Name: "force", Usage: "restore even if the snapshot is from another cluster"},
					&cli.BoolFlag{Name: "overwrite", Usage: "also replace databases and buckets that have data; later changes are lost"},
					metadataOnlyFlag(),
				),
				Action: client.Action(restoreSnapshot),
			},
		},
	}
}

func metadataOnlyFlag() cli.Flag {
	return &cli.BoolFlag{Name: "metadata-only", EnvVars: flags.Env("metadata-only"), Usage: "leave out keys and databases"}
}

// snapshotInfo is the JSON output of operator snapshot save and inspect.
type snapshotInfo struct {
	File         string          `json:"file"`
	SizeBytes    uint64          `json:"size_bytes"`
	ClusterID    string          `json:"cluster_id"`
	Index        uint64          `json:"index"`
	Term         uint64          `json:"term"`
	TakenAt      time.Time       `json:"taken_at"`
	TakenBy      string          `json:"taken_by"`
	Version      string          `json:"version"`
	Nodes        int             `json:"nodes"`
	Providers    int             `json:"providers"`
	Tokens       int             `json:"tokens"`
	MetadataOnly bool            `json:"metadata_only"`
	Buckets      []savedBucket   `json:"buckets"`
	Databases    []savedDatabase `json:"databases"`
}

// savedDatabase describes a database in a file.
type savedDatabase struct {
	ProviderID string `json:"provider_id"`
	Name       string `json:"name"`
	SizeBytes  uint64 `json:"size_bytes"`
}

// savedBucket describes a bucket of keys in a file.
type savedBucket struct {
	savedDatabase

	Keys uint64 `json:"keys"`
}

func describeSnapshot(file string, s *pb.Snapshot) snapshotInfo {
	m := s.GetMetadata()
	return snapshotInfo{
		File: file, ClusterID: s.GetClusterId(), Index: s.GetIndex(), Term: s.GetTerm(), TakenAt: s.GetTakenAt().AsTime(),
		TakenBy: s.GetTakenBy(), Version: s.GetBinaryVersion(), Nodes: len(m.GetNodes()), Providers: len(m.GetProviders()),
		Tokens: len(m.GetSecurity().GetUsers()), Buckets: []savedBucket{}, Databases: []savedDatabase{},
	}
}

func describeBucket(b snapshotfile.Bucket) savedBucket {
	return savedBucket{savedDatabase{b.GetProviderId(), b.GetName(), b.Bytes}, b.Keys}
}

func describeDatabase(d snapshotfile.Database) savedDatabase {
	return savedDatabase{d.GetProviderId(), d.GetName(), d.GetSizeBytes()}
}

// dataWords counts keys and databases.
func dataWords(buckets []savedBucket, databases []savedDatabase) string {
	keys := 0
	for _, b := range buckets {
		keys += int(b.Keys)
	}
	return output.Count(keys, "key") + " and " + output.Count(len(databases), "database")
}

func saveSnapshot(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "FILE")
	if err != nil {
		return err
	}
	var info snapshotInfo
	file, err := c.WriteFile(ctx, args[0], func(ctx context.Context, file *localfile.Output) error {
		resp, err := client.Ask(ctx, c, c.Operator.SaveSnapshot, &pb.SaveSnapshotRequest{})
		if err != nil {
			return err
		}
		info = describeSnapshot(args[0], resp.GetSnapshot())
		if !c.Bool("metadata-only") {
			err := saveData(ctx, c, file, resp.GetSnapshot(), &info)
			if !rpc.UnknownMethod(err) || file.Size > 0 {
				return err
			}
			c.IO.Note("the snapshot has only metadata: keys and databases are saved once all nodes are upgraded")
		}
		info.MetadataOnly = true
		return snapshotfile.WriteMetadata(file, resp.GetSnapshot())
	})
	if err != nil {
		return err
	}
	if info.SizeBytes = file.Size; c.IO.JSON {
		return output.JSON(file.Report, info)
	}
	data := ""
	if !info.MetadataOnly {
		data = ", with " + dataWords(info.Buckets, info.Databases)
	}
	_, err = fmt.Fprintf(file.Report, "%s  %s: %d nodes and %d providers of cluster %s, up to index %d in term %d%s\n",
		output.Clean(args[0]), output.Size(file.Size), info.Nodes, info.Providers, output.Clean(info.ClusterID), info.Index,
		info.Term, data)
	return err
}

// saveData writes a snapshot with keys and databases. If a node is too old for that, it writes
// nothing.
func saveData(ctx context.Context, c *client.Client, file io.Writer, s *pb.Snapshot, info *snapshotInfo) error {
	databases, err := fetchDatabases(ctx, c)
	if err != nil {
		return fmt.Errorf("save the databases: %w", err)
	}
	var (
		keys  pb.DataService_ExportKeysClient
		first *pb.ExportKeysResponse
	)
	err = c.Persist(ctx, func(ctx context.Context) (err error) {
		if keys, err = c.Data.ExportKeys(ctx, &pb.ExportKeysRequest{}); err == nil {
			first, err = keys.Recv()
		}
		return err
	})
	if err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("save the keys: %w", err)
	}
	w, err := snapshotfile.NewWriter(file, s)
	if err != nil {
		return err
	}
	if first != nil {
		if info.Buckets, err = saveKeys(w, first, keys); err != nil {
			return fmt.Errorf("save the keys: %w", err)
		}
	}
	for _, d := range databases {
		began := false
		err := downloadDatabase(ctx, c, d.GetProviderId(), d.GetName(), func(size uint64) (io.Writer, error) {
			began = true
			info.Databases = append(info.Databases, savedDatabase{d.GetProviderId(), d.GetName(), size})
			return w, w.Database(d.GetProviderId(), d.GetName(), size)
		})
		if err != nil && (began || !wasDeleted(ctx, c, d)) {
			return fmt.Errorf("save database %q: %w", d.GetName(), err)
		}
	}
	return w.End()
}

// wasDeleted reports whether a database is gone.
func wasDeleted(ctx context.Context, c *client.Client, d *pb.Database) bool {
	now, err := fetchDatabases(ctx, c)
	return err == nil && findDatabase(now, d.GetProviderId(), d.GetName()) == nil
}

// saveKeys writes a stream whose first response was read already.
func saveKeys(
	w *snapshotfile.Writer, resp *pb.ExportKeysResponse, stream pb.DataService_ExportKeysClient,
) (all []savedBucket, err error) {
	for err == nil {
		r := resp.GetRange()
		if r.GetAfter() == "" {
			all = append(all, describeBucket(snapshotfile.Bucket{Bucket: r.GetBucket()}))
		}
		b := &all[len(all)-1]
		for _, k := range r.GetKeys() {
			b.Keys++
			b.SizeBytes += uint64(len(k.GetKey()) + len(k.GetValue()))
		}
		if err = w.Keys(r); err == nil {
			resp, err = stream.Recv()
		}
	}
	if errors.Is(err, io.EOF) {
		return all, nil
	}
	return nil, err
}

func inspectSnapshot(c *cli.Context) error {
	args, err := usage.Exactly(c, "FILE")
	if err != nil {
		return err
	}
	asJSON, err := flags.JSONAsked(c)
	if err != nil {
		return err
	}
	return withSnapshot(args[0], func(f *snapshotfile.File, size int64) error {
		info := describeSnapshot(args[0], f.Snapshot)
		info.SizeBytes, info.MetadataOnly = uint64(size), f.MetadataOnly
		for _, b := range f.Buckets {
			info.Buckets = append(info.Buckets, describeBucket(b))
		}
		for _, d := range f.Databases {
			info.Databases = append(info.Databases, describeDatabase(d))
		}
		if asJSON {
			return output.JSON(c.App.Writer, info)
		}
		return printSnapshot(c.App.Writer, info)
	})
}

func printSnapshot(w io.Writer, info snapshotInfo) error {
	data := dataWords(info.Buckets, info.Databases)
	if info.MetadataOnly {
		data = "none; only metadata was saved"
	}
	err := output.Fields(w, []output.Field{
		{Name: "file", Value: info.File + ", " + output.Size(info.SizeBytes) + ", undamaged"},
		{Name: "cluster", Value: info.ClusterID},
		{Name: "taken", Value: output.Moment(&info.TakenAt) + " by node " + info.TakenBy},
		{Name: "version", Value: info.Version},
		{Name: "metadata", Value: output.Count(info.Nodes, "node") + ", " + output.Count(info.Providers, "provider") + " and " +
			output.Count(info.Tokens, "token")},
		{Name: "data", Value: data},
	})
	var rows [][]string
	for _, b := range info.Buckets {
		rows = append(rows, []string{"bucket", b.ProviderID, b.Name, strconv.FormatUint(b.Keys, 10), output.Size(b.SizeBytes)})
	}
	for _, d := range info.Databases {
		rows = append(rows, []string{"database", d.ProviderID, d.Name, "", output.Size(d.SizeBytes)})
	}
	if err != nil || len(rows) == 0 {
		return err
	}
	fmt.Fprintln(w)
	columns := []output.Column{{Heading: "KIND"}, {Heading: "PROVIDER"}, {Heading: "NAME"}, {Heading: "KEYS"}, {Heading: "SIZE"}}
	return output.Table(w, columns, rows)
}

// withSnapshot checks a whole file, and then calls do.
func withSnapshot(path string, do func(f *snapshotfile.File, size int64) error) error {
	in, size, err := localfile.Open(path)
	if err != nil {
		return rpc.Errorf(rpc.InvalidRequest, "read the snapshot: %w", err)
	}
	defer in.Close()
	f, err := snapshotfile.Open(in, size)
	if err != nil {
		return rpc.Errorf(rpc.InvalidRequest, "%s is not a valid snapshot: %w", path, err)
	}
	return do(f, size)
}

// readSnapshot returns the metadata in a file, which must be from a cluster with authentication.
func readSnapshot(path string) (*pb.Metadata, error) {
	in, size, err := localfile.Open(path)
	if err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "read the snapshot: %w", err)
	}
	defer in.Close()
	s, err := snapshotfile.ReadMetadata(in, size)
	switch {
	case err != nil:
		return nil, rpc.Errorf(rpc.InvalidRequest, "%s is not a valid snapshot: %w", path, err)
	case s.GetMetadata().GetSecurity() == nil:
		return nil, rpc.Errorf(rpc.InvalidRequest, "%s is from a cluster without authentication", path)
	}
	return s.GetMetadata(), nil
}
