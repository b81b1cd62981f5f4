package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/localfile"
	"github.com/wasmatrix/wasmatrix/cli/output"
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
	return runSQL(ctx, c)
}

func listDatabases(ctx context.Context, c *client.Client) error {
	if _, err := usage.Exactly(c.Context); err != nil {
		return err
	}
	all, err := fetchDatabases(ctx, c)
	if err == nil && c.IsSet("provider") {
		err = checkReplicated(ctx, c)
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

// checkReplicated returns an error unless --provider stores its databases in the cluster.
func checkReplicated(ctx context.Context, c *client.Client) error {
	id := c.String("provider")
	resp, err := client.Ask(ctx, c, c.Providers.ListProviders, &pb.ListProvidersRequest{ProviderId: id})
	for _, status := range resp.GetProviders() {
		switch p := status.GetProvider(); {
		case p.GetProviderId() != id:
		case p.GetProviderType() != capability.TypeSQL:
			return rpc.Errorf(rpc.InvalidRequest, "provider %q has type %s, so it has no databases", id, p.GetProviderType())
		case p.GetConfig()[capability.ConfigBackend] != capability.BackendRaft:
			return rpc.Errorf(rpc.InvalidRequest,
				"provider %q keeps its databases on a server outside of the cluster; use the tools of that server", id)
		}
	}
	return err
}

// lookUpDatabase returns the replicated database of the command line. If there is none, it says so
// in missing.
func lookUpDatabase(ctx context.Context, c *client.Client) (d *pb.Database, missing string, err error) {
	providerID, name := c.String("provider"), c.Args().First()
	all, err := fetchDatabases(ctx, c)
	if d = findDatabase(all, providerID, name); d != nil || err != nil {
		return d, "", err
	}
	var names []string
	for _, other := range all {
		if other.GetProviderId() == providerID {
			names = append(names, other.GetName())
		}
	}
	missing = fmt.Sprintf("there is no database %q", name)
	if best := usage.Similar(name, names); best != "" {
		missing += fmt.Sprintf(" (did you mean %q?)", best)
	}
	return nil, missing, checkReplicated(ctx, c)
}

// existingDatabase returns the replicated database of the command line, or an error.
func existingDatabase(ctx context.Context, c *client.Client) (*pb.Database, error) {
	d, missing, err := lookUpDatabase(ctx, c)
	if d == nil && err == nil {
		err = rpc.Errorf(rpc.InvalidRequest, "%s; `wasmatrix sql --list` shows all", missing)
	}
	return d, err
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
		return output.JSON(w, savedDatabase{c.String("provider"), c.Args().First(), size})
	}
	_, err := fmt.Fprintf(w, "%s (%s)\n", output.Clean(fmt.Sprintf(format, args...)), output.Size(size))
	return err
}

func deleteDatabase(ctx context.Context, c *client.Client) error {
	if _, err := usage.Exactly(c.Context, "DATABASE"); err != nil {
		return err
	}
	d, err := existingDatabase(ctx, c)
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
	if journal := journalOf(args[1]); journal != "" {
		return rpc.Errorf(rpc.InvalidRequest,
			"SQLite would apply %s to the new file and damage it; close the programs that use %s, or choose another name",
			journal, args[1])
	}
	d, err := existingDatabase(ctx, c)
	if err != nil {
		return err
	}
	file, err := c.WriteFile(ctx, args[1], func(ctx context.Context, file *localfile.Output) error {
		return downloadDatabase(ctx, c, d.GetProviderId(), d.GetName(), func(uint64) (io.Writer, error) { return file, nil })
	})
	if err != nil {
		return err
	}
	return reportDatabase(c, file.Report, file.Size, "copied database %s to %s", args[0], args[1])
}

// journalOf returns the file with changes that belong to an SQLite file, or "". A journal that is
// kept after its transaction starts with zeros.
func journalOf(path string) string {
	for _, name := range []string{path + "-wal", path + "-journal"} {
		if f, err := os.Open(name); err == nil {
			var first [1]byte
			_, _ = f.Read(first[:]) // an empty file has no changes
			if _ = f.Close(); first[0] != 0 {
				return name
			}
		}
	}
	return ""
}

// sqliteMagic starts every SQLite file.
const sqliteMagic = "SQLite format 3\x00"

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
	if err := checkSQLite(name, path, file); err != nil {
		return err
	}
	old, _, err := lookUpDatabase(ctx, c)
	if old != nil {
		err = mayDestroy(c, "replace", old)
	}
	if err != nil {
		return err
	}
	kept, err := uploadDatabase(ctx, c, &pb.LoadDatabaseRequest{
		ProviderId: c.String("provider"), Database: name, SizeBytes: uint64(size), Replace: old != nil || c.Bool("yes"),
	}, func() iter.Seq2[[]byte, error] { return pieces(file, size) })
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

// checkSQLite returns an error for a file that is something else, or only a part of a database.
func checkSQLite(database, path string, file io.ReaderAt) error {
	start := make([]byte, len(sqliteMagic))
	n, err := file.ReadAt(start, 0)
	switch journal := journalOf(path); {
	case err != nil && !errors.Is(err, io.EOF):
		return err
	case n == 0:
		return rpc.Errorf(rpc.InvalidRequest, "%s is empty, not an SQLite file", path)
	case !bytes.Equal(start, []byte(sqliteMagic)):
		return rpc.Errorf(rpc.InvalidRequest,
			"%s is not an SQLite file; to run a script, use `wasmatrix sql %s < %s`", path, database, path)
	case journal != "":
		return rpc.Errorf(rpc.InvalidRequest,
			"%s lacks the changes in %s; load a copy from `sqlite3 %s '.backup copy.db'`", path, journal, path)
	}
	return nil
}

// pieces returns a file in pieces that fit into a request.
func pieces(file io.ReaderAt, size int64) iter.Seq2[[]byte, error] {
	const most = 256 << 10
	return func(yield func([]byte, error) bool) {
		for at := int64(0); at < size; at += most {
			piece := make([]byte, min(most, size-at))
			_, err := io.ReadFull(io.NewSectionReader(file, at, most), piece)
			if !yield(piece, err) || err != nil {
				return
			}
		}
	}
}
