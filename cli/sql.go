package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/urfave/cli/v2"
	"golang.org/x/text/encoding/htmlindex"

	"github.com/wasmatrix/wasmatrix/backup/restore"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/database"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/localfile"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/snapshot"
	"github.com/wasmatrix/wasmatrix/cli/sqlshell"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/operator/volumes"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/sql/csvfile"
)

func sqlCommand() *cli.Command {
	return &cli.Command{
		Name:      "sql",
		Usage:     "run SQL, or copy, restore, list and delete databases",
		ArgsUsage: "DATABASE [STATEMENT|FILE|TABLE FILE]",
		Description: "Without STATEMENT, it opens a prompt like that of sqlite3, or runs the script on standard input until\n" +
			"the first error. An app's own database has the name of the app.\n\n" +
			"    wasmatrix sql shop\n" +
			"    wasmatrix sql shop 'SELECT count(*) FROM orders'\n" +
			"    wasmatrix sql shop < schema.sql\n" +
			"    wasmatrix sql --dump shop shop.db\n" +
			"    wasmatrix sql --load shop shop.db\n" +
			"    wasmatrix sql --import shop orders orders.csv\n" +
			"    wasmatrix sql -o csv shop 'SELECT * FROM orders' > orders.csv\n" +
			"    wasmatrix sql --restore shop --to 5m --as shop-before\n" +
			"    wasmatrix sql --restore shop --to 'before release 12'\n" +
			"    wasmatrix sql --restore shop --from cluster.snap\n" +
			"    wasmatrix sql --list",
		Flags: flags.WithCSV(client.Flags(
			&cli.StringFlag{
				Name: "provider", Value: capability.TypeSQL, EnvVars: flags.Env("provider"),
				Usage: "`ID` of the provider that has the database",
			},
			&cli.BoolFlag{Name: "list", Usage: "list the replicated databases"},
			&cli.BoolFlag{Name: "deleted", Usage: "with --list: list the deleted databases that can be restored"},
			&cli.BoolFlag{Name: "dump", Usage: "copy the database to an SQLite file; - is standard output"},
			&cli.BoolFlag{
				Name: "load", Usage: "create or replace the database from an SQLite file; - is standard input",
			},
			&cli.BoolFlag{Name: "without-jobs", Usage: "with --load: leave out the pending queue jobs in the file"},
			&cli.BoolFlag{
				Name: "import", Usage: "add the rows of a CSV file to a table, which is created if needed; - is standard input",
			},
			&cli.StringFlag{
				Name: "decimal", DefaultText: "as the file shows", EnvVars: flags.Env("decimal"),
				Usage: "decimal `MARK` of the numbers for --import: point or comma",
			},
			&cli.StringFlag{
				Name: "encoding", Value: "utf-8", EnvVars: flags.Env("encoding"),
				Usage: "`NAME` of the encoding for --import, such as windows-1252 or shift_jis; a byte order mark overrides it",
			},
			&cli.BoolFlag{
				Name:  "spreadsheet",
				Usage: "with --output csv, add a byte order mark, and an apostrophe before formulas; with --import, remove it",
			},
			&cli.BoolFlag{Name: "restore", Usage: "restore the database to an earlier point in time"},
			&cli.StringFlag{
				Name:  "to",
				Usage: "`TIME` for --restore: a duration such as 5m (ago), a date and time, or \"before release 12\"",
			},
			&cli.StringFlag{Name: "as", Usage: "restore into the database with this `NAME`, and leave the original as it is"},
			&cli.StringFlag{
				Name: "from", Usage: "restore from this snapshot `FILE`, or the backup at a URL, instead of the cluster's history",
			},
			snapshot.KeyFlag(), snapshot.EndpointFlag(), snapshot.RegionFlag(), snapshot.BucketAtFlag(),
			&cli.BoolFlag{Name: "delete", Usage: "delete the database"},
			&cli.BoolFlag{Name: "yes", Aliases: []string{"y"}, Usage: "replace or delete data without asking"},
		)),
		Action: client.Action(sql),
	}
}

func sql(ctx context.Context, c *client.Client) error {
	modes := []string{"list", "dump", "load", "import", "restore", "delete"}
	chosen := slices.DeleteFunc(modes, func(flag string) bool { return !c.Bool(flag) })
	name := c.Args().First()
	for _, only := range [][2]string{
		{"deleted", "list"}, {"to", "restore"}, {"as", "restore"}, {"from", "restore"}, {"without-jobs", "load"},
	} {
		if c.IsSet(only[0]) && !c.Bool(only[1]) {
			return usage.Errorf(c.Context, "--%s needs --%s", only[0], only[1])
		}
	}
	switch {
	case c.Bool("spreadsheet") && !sqlshell.WantsCSV(c) && !c.Bool("import"):
		return usage.Errorf(c.Context, "--spreadsheet needs --output csv or --import")
	case c.Bool("restore") && c.IsSet("bucket-at") && !c.IsSet("from"):
		return usage.Errorf(c.Context, "--bucket-at needs --from")
	case len(chosen) > 1:
		return usage.Errorf(c.Context, "--%s and --%s exclude each other", chosen[0], chosen[1])
	case c.Bool("list"):
		return listDatabases(ctx, c)
	case !c.Args().Present():
		return usage.Errorf(c.Context, "DATABASE is missing; `wasmatrix sql --list` shows all")
	}
	if err := capability.ValidateDatabase(name); err != nil {
		return usage.Errorf(c.Context, "%s; DATABASE comes before the statement or file", err)
	}
	switch {
	case c.Bool("dump"):
		return dumpDatabase(ctx, c)
	case c.Bool("load"):
		return loadDatabase(ctx, c)
	case c.Bool("import"):
		return importTable(ctx, c)
	case c.Bool("restore"):
		return restoreDatabase(ctx, c)
	case c.Bool("delete"):
		return deleteDatabase(ctx, c)
	case c.NArg() > 2:
		return usage.Errorf(c.Context, "unexpected argument %q; put the statement in quotes", c.Args().Get(2))
	}
	return sqlshell.Run(ctx, c)
}

// mayDestroy returns an error unless the user confirms that a database gets other content of a
// size.
func mayDestroy(c *client.Client, verb string, d *pb.Database, size uint64) error {
	what, outlook := fmt.Sprintf("database %q with %s", d.GetName(), output.Size(d.GetSizeBytes())), "Its data is lost."
	if max(size, d.GetSizeBytes()) <= d.GetUndoableBytes() {
		outlook = "Its history can bring it back."
	}
	switch {
	case c.Bool("yes"):
		return nil
	case !c.IO.Interactive():
		return rpc.Errorf(rpc.InvalidRequest, "this would %s %s; add --yes to do that", verb, what)
	case !c.IO.Agrees(fmt.Sprintf("Really %s %s? %s", verb, what, outlook)):
		return rpc.Errorf(rpc.InvalidRequest, "nothing was changed")
	}
	return nil
}

// reportDatabase prints what has happened to the database of the command line.
func reportDatabase(c *client.Client, w io.Writer, size uint64, format string, args ...any) error {
	if c.IO.JSON {
		return output.JSON(w, restore.Info{ProviderID: c.String("provider"), Name: c.Args().First(), SizeBytes: size})
	}
	_, err := fmt.Fprintf(w, "%s (%s)\n", output.Clean(fmt.Sprintf(format, args...)), output.Size(size))
	return err
}

func deleteDatabase(ctx context.Context, c *client.Client) error {
	if _, err := usage.Exactly(c.Context, "DATABASE"); err != nil {
		return err
	}
	d, err := database.Existing(ctx, c)
	if err == nil {
		err = mayDestroy(c, "delete", d, 0)
	}
	if err != nil {
		return err
	}
	var resp *pb.DeleteDatabaseResponse
	err = c.Persist(ctx, func(ctx context.Context) (err error) { // its content moves to the history
		resp, err = c.Data.DeleteDatabase(ctx, &pb.DeleteDatabaseRequest{ProviderId: d.GetProviderId(), Database: d.GetName()})
		return err
	})
	if err != nil {
		return err
	}
	defer noteUndo(c, d.GetName(), resp.GetUndoAt())
	return reportDatabase(c, c.IO.Out, d.GetSizeBytes(), "deleted database %s", d.GetName())
}

func dumpDatabase(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "DATABASE", "FILE")
	if err != nil {
		return err
	}
	if err := database.CheckTarget(args[1]); err != nil {
		return err
	}
	d, err := database.Existing(ctx, c)
	if err != nil {
		return err
	}
	file, err := c.WriteFile(ctx, args[1], func(ctx context.Context, file *localfile.Output) error {
		return database.Download(ctx, c, &pb.DumpDatabaseRequest{ProviderId: d.GetProviderId(), Database: d.GetName()},
			func(uint64) (io.Writer, error) { return file, nil })
	})
	if err != nil {
		return err
	}
	return reportDatabase(c, file.Report, file.Size, "copied database %s to %s", args[0], args[1])
}

func loadDatabase(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "DATABASE", "FILE")
	if err != nil {
		return err
	}
	name, path := args[0], nameOfInput(args[1])
	input, _, err := localfile.Open(args[1])
	if err != nil {
		return err
	}
	defer input.Close()
	var file *database.File
	err = client.Interruptible(func(ctx context.Context, _ *client.Client) (err error) { // so that no temporary copy stays
		if file, err = database.Read(name, path, input); err == nil && c.Bool("without-jobs") && file.Jobs() > 0 {
			err = file.DropJobs()
		}
		return cmp.Or(err, ctx.Err())
	})(ctx, c)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := file.Confirm(c); err != nil {
		return err
	}
	if jobs := file.Jobs(); jobs > 0 {
		c.IO.Remark("%s has %s; those that don't wait in %s already are held until `wasmatrix queue release %[3]s`, "+
			"and --without-jobs leaves them out", path,
			output.Count(jobs, "waiting job"), name)
	}
	old, _, err := database.LookUp(ctx, c)
	if old != nil {
		err = mayDestroy(c, "replace", old, uint64(file.Size))
	}
	if err != nil {
		return err
	}
	size := uint64(file.Size)
	resp, err := database.Upload(ctx, c, &pb.LoadDatabaseRequest{
		ProviderId: c.String("provider"), Database: name, SizeBytes: size, Replace: old != nil || c.Bool("yes"),
	}, file.Pieces)
	switch {
	case err != nil:
		return fmt.Errorf("load %s: %w", path, err)
	case resp.GetKept():
		return createdMeanwhile(name)
	case file.Doubt != "": // --yes may have been meant for the old data only
		c.IO.Note("%s", file.Doubt)
	}
	if err := keepData(ctx, c, name); err != nil {
		return err
	}
	if old == nil {
		return reportDatabase(c, c.IO.Out, size, "created database %s from %s", name, path)
	}
	defer noteUndo(c, name, resp.GetUndoAt())
	return reportDatabase(c, c.IO.Out, size, "replaced database %s by %s", name, path)
}

func createdMeanwhile(name string) error {
	return rpc.Errorf(rpc.InvalidRequest, "database %q was created meanwhile; add --yes to replace it", name)
}

func importTable(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "DATABASE", "TABLE", "FILE")
	if err != nil {
		return err
	}
	marks := map[string]csvfile.Mark{"": csvfile.Unknown, "point": csvfile.Point, "comma": csvfile.Comma}
	decimal, known := marks[c.String("decimal")]
	encoding, err := htmlindex.Get(c.String("encoding"))
	switch {
	case err != nil:
		return usage.Errorf(c.Context, "--encoding %q: must be a name that browsers know, such as windows-1252", c.String("encoding"))
	case !known:
		return usage.Errorf(c.Context, "--decimal %q: must be point or comma", c.String("decimal"))
	case strings.TrimSpace(args[1]) == "" || !utf8.ValidString(args[1]):
		return usage.Errorf(c.Context, "TABLE %q: must be a name in UTF-8", args[1])
	}
	file, size, err := localfile.Open(args[2])
	if err != nil {
		return err
	}
	defer file.Close()
	if err := sqlshell.Import(ctx, c, file, size, csvfile.Options{Decimal: decimal, Encoding: encoding}); err != nil {
		return fmt.Errorf("import %s: %w", nameOfInput(args[2]), err)
	}
	return keepData(ctx, c, args[0])
}

// keepData protects what a command has put into a database from an interrupted set-up.
func keepData(ctx context.Context, c *client.Client, name string) error {
	cluster, err := clusterOfVolumes(c)
	if err != nil || c.String("provider") != capability.TypeSQL {
		return err
	}
	return volumes.KeepData(ctx, cluster, name)
}

// nameOfInput returns how messages name the argument FILE.
func nameOfInput(path string) string {
	if path == localfile.Stdio {
		return "standard input"
	}
	return path
}
