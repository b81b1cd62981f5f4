package cli

import (
	"context"
	"fmt"
	"io"
	"iter"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/database"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/localfile"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/sqlshell"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func sqlCommand() *cli.Command {
	return &cli.Command{
		Name:      "sql",
		Usage:     "run SQL in a database, or copy, list and delete databases",
		ArgsUsage: "DATABASE [STATEMENT|FILE]",
		Description: "Without STATEMENT, it opens a prompt like that of sqlite3, or runs the script on standard input until\n" +
			"the first error. An app's own database has the name of the app.\n\n" +
			"    wasmatrix sql shop\n" +
			"    wasmatrix sql shop 'SELECT count(*) FROM orders'\n" +
			"    wasmatrix sql shop < schema.sql\n" +
			"    wasmatrix sql --dump shop shop.db\n" +
			"    wasmatrix sql --load shop shop.db\n" +
			"    wasmatrix sql --list",
		Flags: client.Flags(
			&cli.StringFlag{
				Name: "provider", Value: capability.TypeSQL, EnvVars: flags.Env("provider"),
				Usage: "`ID` of the provider that has the database",
			},
			&cli.BoolFlag{Name: "list", Usage: "list the replicated databases"},
			&cli.BoolFlag{Name: "dump", Usage: "copy the database to an SQLite file; - is standard output"},
			&cli.BoolFlag{
				Name: "load", Usage: "create or replace the database from an SQLite file; - is standard input",
			},
			&cli.BoolFlag{Name: "delete", Usage: "delete the database"},
			&cli.BoolFlag{Name: "yes", Aliases: []string{"y"}, Usage: "replace or delete data without asking"},
		),
		Action: client.Action(sql),
	}
}

func sql(ctx context.Context, c *client.Client) error {
	chosen := slices.DeleteFunc([]string{"list", "dump", "load", "delete"}, func(flag string) bool { return !c.Bool(flag) })
	name := c.Args().First()
	switch {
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
	case c.Bool("delete"):
		return deleteDatabase(ctx, c)
	case c.NArg() > 2:
		return usage.Errorf(c.Context, "unexpected argument %q; put the statement in quotes", c.Args().Get(2))
	}
	return sqlshell.Run(ctx, c)
}

func listDatabases(ctx context.Context, c *client.Client) error {
	if _, err := usage.Exactly(c.Context); err != nil {
		return err
	}
	all, err := database.List(ctx, c)
	if err == nil && c.IsSet("provider") {
		err = database.CheckReplicated(ctx, c)
		all = slices.DeleteFunc(all, func(d *pb.Database) bool { return d.GetProviderId() != c.String("provider") })
	}
	if err != nil {
		return err
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, api.FromDatabases(all))
	}
	var rows [][]string
	for _, d := range all {
		rows = append(rows, []string{d.GetName(), d.GetProviderId(), output.Size(d.GetSizeBytes()), fmt.Sprint(d.GetTransactions())})
	}
	return output.Table(c.IO.Out, []output.Column{
		{Heading: "NAME"}, {Heading: "PROVIDER"}, {Heading: "SIZE"}, {Heading: "TRANSACTIONS"},
	}, rows)
}

// mayDestroy returns an error unless the user confirms that a database is lost.
func mayDestroy(c *client.Client, verb string, d *pb.Database) error {
	what := fmt.Sprintf("database %q with %s", d.GetName(), output.Size(d.GetSizeBytes()))
	switch {
	case c.Bool("yes"):
		return nil
	case !c.IO.Interactive():
		return rpc.Errorf(rpc.InvalidRequest, "this would %s %s; add --yes to do that", verb, what)
	case !c.IO.Agrees(fmt.Sprintf("Really %s %s? Its data is lost.", verb, what)):
		return rpc.Errorf(rpc.InvalidRequest, "nothing was changed")
	}
	return nil
}

// reportDatabase prints what has happened to the database of the command line.
func reportDatabase(c *client.Client, w io.Writer, size uint64, format string, args ...any) error {
	if c.IO.JSON {
		return output.JSON(w, database.Info{ProviderID: c.String("provider"), Name: c.Args().First(), SizeBytes: size})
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
		err = mayDestroy(c, "delete", d)
	}
	if err == nil {
		_, err = client.Ask(ctx, c, c.Data.DeleteDatabase, &pb.DeleteDatabaseRequest{
			ProviderId: d.GetProviderId(), Database: d.GetName(),
		})
	}
	if err != nil {
		return err
	}
	return reportDatabase(c, c.IO.Out, d.GetSizeBytes(), "deleted database %s", d.GetName())
}

func dumpDatabase(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "DATABASE", "FILE")
	if err != nil {
		return err
	}
	if journal := database.JournalOf(args[1]); journal != "" {
		return rpc.Errorf(rpc.InvalidRequest,
			"SQLite would apply %s to the new file and damage it; close the programs that use %s, or choose another name",
			journal, args[1])
	}
	d, err := database.Existing(ctx, c)
	if err != nil {
		return err
	}
	file, err := c.WriteFile(ctx, args[1], func(ctx context.Context, file *localfile.Output) error {
		return database.Download(ctx, c, d.GetProviderId(), d.GetName(), func(uint64) (io.Writer, error) { return file, nil })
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
	name, path := args[0], args[1]
	file, size, err := localfile.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := database.CheckSQLite(name, path, file); err != nil {
		return err
	}
	old, _, err := database.LookUp(ctx, c)
	if old != nil {
		err = mayDestroy(c, "replace", old)
	}
	if err != nil {
		return err
	}
	kept, err := database.Upload(ctx, c, &pb.LoadDatabaseRequest{
		ProviderId: c.String("provider"), Database: name, SizeBytes: uint64(size), Replace: old != nil || c.Bool("yes"),
	}, func() iter.Seq2[[]byte, error] { return database.Pieces(file, size) })
	switch {
	case err != nil:
		return fmt.Errorf("load %s: %w", path, err)
	case kept:
		return rpc.Errorf(rpc.InvalidRequest, "database %q was created meanwhile; add --yes to replace it", name)
	case old == nil:
		return reportDatabase(c, c.IO.Out, uint64(size), "created database %s from %s", name, path)
	}
	return reportDatabase(c, c.IO.Out, uint64(size), "replaced database %s by %s", name, path)
}
