package cli

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/database"
	"github.com/wasmatrix/wasmatrix/cli/localfile"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/operator/volumes"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func volumeCommand() *cli.Command {
	return &cli.Command{
		Name:      "volume",
		Usage:     "list, copy and delete files in the volume of a process",
		ArgsUsage: "COMMAND",
		Subcommands: []*cli.Command{
			{
				Name: "ls", Usage: "list a directory of a volume", ArgsUsage: "APP.COMPONENT [PATH]",
				Description: "PATH is the path that the process sees. A relative PATH starts at the root of the volume.",
				Flags:       client.Flags(), Action: client.Action(forInstances("", listVolume)),
			},
			{
				Name: "get", Usage: "copy a file or a directory from a volume", ArgsUsage: "APP.COMPONENT PATH FILE",
				Description: "The process keeps running. Databases are exported as SQLite files. FILE is a new path, an existing\n" +
					"directory to copy into, or - for standard output. Nothing is overwritten.",
				Flags: client.Flags(), Action: client.Action(forInstances("", client.Interruptible(getVolume))),
			},
			{
				Name: "put", Usage: "copy a file or a directory into a volume", ArgsUsage: "APP.COMPONENT FILE PATH",
				Description: "If FILE is a directory, its contents are copied into PATH. Files with the same names are replaced, and\n" +
					"other files are kept. SQLite files become databases, except for backups and uploads.\n" +
					"The process is stopped during the copy.\n\n" +
					"    wasmatrix volume put notes.web ./pb_data /pb_data",
				Flags:  client.Flags(&cli.BoolFlag{Name: "yes", Usage: "don't ask about databases or hidden files"}),
				Action: client.Action(forInstances("", putVolume)),
			},
			{
				Name: "rm", Usage: "delete a file or a directory of a volume", ArgsUsage: "APP.COMPONENT PATH",
				Description: "The process is stopped during the deletion. For the file of a database, run `wasmatrix sql --delete` first.\n" +
					"With writable-files, shipped files that were changed or deleted at PATH return.",
				Flags: client.Flags(
					&cli.BoolFlag{Name: "recursive", Aliases: []string{"r"}, Usage: "delete a directory with all that it contains"},
				),
				Action: client.Action(forInstances("", removeFromVolume)),
			},
		},
	}
}

func listVolume(ctx context.Context, c *client.Client) error {
	if _, err := usage.Exactly(c.Context, "APP.COMPONENT", "PATH"); err != nil && c.NArg() != 1 {
		return err
	}
	cluster, err := clusterOfVolumes(c)
	if err != nil {
		return err
	}
	all, err := volumes.List(ctx, cluster, c.Args().First(), c.Args().Get(1))
	if err != nil {
		return err
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, all)
	}
	var rows [][]string
	for _, e := range all {
		rows = append(rows, []string{
			e.Path, strings.TrimSpace(e.Type + " " + e.Database), output.Size(uint64(e.SizeBytes)), output.ToSecond(&e.Modified),
		})
	}
	columns := []output.Column{{Heading: "PATH"}, {Heading: "TYPE"}, {Heading: "SIZE"}, {Heading: "MODIFIED"}}
	return output.Table(c.IO.Out, columns, rows)
}

func getVolume(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "APP.COMPONENT", "PATH", "FILE")
	if err != nil {
		return err
	}
	cluster, err := clusterOfVolumes(c)
	if err != nil {
		return err
	}
	if args[2] == localfile.Stdio {
		return volumes.Print(ctx, cluster, args[0], args[1], c.IO.Out)
	}
	return reportCopy(c, cluster, func(cluster volumes.Cluster) (*volumes.Copied, error) {
		return volumes.Get(ctx, cluster, args[0], args[1], args[2], database.CheckTarget)
	})
}

func putVolume(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "APP.COMPONENT", "FILE", "PATH")
	if err != nil {
		return err
	}
	cluster, err := clusterOfVolumes(c)
	if err != nil {
		return err
	}
	return reportCopy(c, cluster, func(cluster volumes.Cluster) (*volumes.Copied, error) {
		return volumes.Put(ctx, cluster, args[0], args[1], args[2], localDatabases{c})
	})
}

// localDatabases loads files of SQLite together with their write-ahead logs.
type localDatabases struct{ c *client.Client }

func (l localDatabases) MayReplace(old *pb.Database, size uint64) error {
	return mayDestroy(l.c, "replace", old, size)
}

func (l localDatabases) Load(
	ctx context.Context, source *os.File, begin func(int64) (*pb.LoadDatabaseRequest, error),
) (*pb.LoadDatabaseResponse, error) {
	file, err := database.Read("DATABASE", source.Name(), source)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if err := file.Confirm(l.c); err != nil {
		return nil, err
	}
	req, err := begin(file.Size)
	if err != nil {
		return nil, err
	}
	return database.Upload(ctx, l.c, req, file.Pieces)
}

func removeFromVolume(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "APP.COMPONENT", "PATH")
	if err != nil {
		return err
	}
	remove := volumes.Remove
	if c.Bool("recursive") {
		remove = volumes.RemoveAll
	}
	cluster, err := clusterOfVolumes(c)
	if err == nil {
		err = remove(ctx, cluster, args[0], args[1])
	}
	if err != nil {
		return err
	}
	return c.IO.Result(map[string]string{"path": args[1]}, "deleted %s", args[1])
}

func clusterOfVolumes(c *client.Client) (volumes.Cluster, error) {
	conn, err := c.Conn()
	return volumes.Cluster{Conn: conn, Timeout: c.Timeout, Remark: c.IO.Remark, Confirm: c.Confirm}, err
}

// reportCopy runs a copy, and shows its progress and its result.
func reportCopy(c *client.Client, cluster volumes.Cluster, run func(volumes.Cluster) (*volumes.Copied, error)) error {
	words := func(copied *volumes.Copied) string {
		return fmt.Sprintf("copied %s (%s)", output.Count(copied.Files, "file"), output.Size(uint64(copied.SizeBytes)))
	}
	progress := c.IO.Progress()
	cluster.Progress = func(copied *volumes.Copied) { progress.Show("%s", words(copied)) }
	copied, err := run(cluster)
	progress.End()
	switch {
	case err != nil:
	case c.IO.JSON:
		err = output.JSON(c.IO.Out, copied)
	default:
		_, err = fmt.Fprintln(c.IO.Out, words(copied))
	}
	return err
}
