package snapshot

import (
	"cmp"
	"fmt"
	"io"
	"strconv"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/backup/restore"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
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
	f, content, err := OpenFile(c.Context, SourceOf(c, args[0]))
	if err != nil {
		return err
	}
	defer content.Close()
	info := describeSnapshot(args[0], f.Snapshot)
	info.SizeBytes, info.MetadataOnly, info.Problems = uint64(content.Size())+f.LeftBytes, f.MetadataOnly, restore.Omissions(f)
	info.Blobs = describeAllBlobs(f)
	for _, b := range f.Buckets {
		info.Buckets = append(info.Buckets, restore.DescribeBucket(b))
	}
	for _, d := range f.Databases {
		found, err := restore.CheckDatabase(c.Context, d)
		if err != nil {
			return err
		}
		info.Databases, info.Problems = append(info.Databases, restore.DescribeDatabase(d)), append(info.Problems, found...)
	}
	if asJSON {
		err = output.JSON(c.App.Writer, info)
	} else {
		err = printSnapshot(c.App.Writer, info)
	}
	return cmp.Or(err, failure(args[0]+" can't restore", info.Problems, "everything else in it is sound"))
}

func printSnapshot(w io.Writer, info snapshotInfo) error {
	data, state := dataWords(len(info.Apps), info.Buckets, info.Databases, info.Blobs), "undamaged"
	if len(info.Problems) > 0 {
		state = output.Count(len(info.Problems), "part") + " damaged or missing"
	}
	if info.MetadataOnly {
		data = "none; only metadata was saved"
	}
	err := output.Fields(w, []output.Field{
		{Name: "file", Value: info.File + ", " + output.Size(info.SizeBytes) + ", " + state},
		{Name: "cluster", Value: info.ClusterID},
		{Name: "taken", Value: output.Moment(&info.TakenAt) + " by node " + info.TakenBy},
		{Name: "version", Value: info.Version},
		{Name: "metadata", Value: output.Count(info.Nodes, "node") + ", " + output.Count(info.Providers, "provider") + " and " +
			output.Count(info.Tokens, "token")},
		{Name: "data", Value: data},
	})
	var rows [][]string
	for _, app := range info.Apps {
		rows = append(rows, []string{"app", "", app.Name, "", ""})
	}
	for _, b := range info.Buckets {
		rows = append(rows, []string{"bucket", b.ProviderID, b.Name, strconv.FormatUint(b.Keys, 10), output.Size(b.SizeBytes)})
	}
	for _, d := range info.Databases {
		rows = append(rows, []string{"database", d.ProviderID, d.Name, "", output.Size(d.SizeBytes)})
	}
	for _, b := range info.Blobs {
		rows = append(rows, []string{"blobs", b.ProviderID, b.Name, strconv.Itoa(b.Blobs), output.Size(b.SizeBytes)})
	}
	if err != nil || len(rows) == 0 {
		return err
	}
	fmt.Fprintln(w)
	columns := []output.Column{{Heading: "KIND"}, {Heading: "PROVIDER"}, {Heading: "NAME"}, {Heading: "KEYS"}, {Heading: "SIZE"}}
	return output.Table(w, columns, rows)
}
