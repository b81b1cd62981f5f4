package snapshot

import (
	"fmt"
	"io"
	"strconv"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/localfile"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/operator/snapshotfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Inspect checks the FILE of the command line, and prints what it contains.
func Inspect(c *cli.Context) error {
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

// ReadMetadata returns the metadata in a file, which must be from a cluster with authentication.
func ReadMetadata(path string) (*pb.Metadata, error) {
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
