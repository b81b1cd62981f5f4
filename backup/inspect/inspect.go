package inspect

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/runtime/volume"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
	"github.com/wasmatrix/wasmatrix/store/sql/sqlite"
)

const (
	// MostDatabases is how many databases of each kind get details.
	MostDatabases = 10
	// mostTables is how many tables of a database are returned.
	mostTables = 50
	// listedTables and listedFiles are how many tables and files of a database are compared.
	listedTables, listedFiles = 1000, 50_000
	// firstRows is how far all tables are counted, before any is counted to its end.
	firstRows = 10_000
	// allBlocks is how many blocks an inspector reads: 2 GiB. Each state of a database may take a
	// quarter of what is left, and at least leastBlocks.
	allBlocks, leastBlocks = 1 << 19, 1 << 10
	// patience ends queries that compute without reading, such as those of a view.
	patience = 30 * time.Second
)

// Kind says what a database holds.
type Kind int

// The kinds of databases.
const (
	Tables Kind = iota
	Object
	Volume
	Catalog // of the SQLite files of an app's processes
)

// KindOf returns the kind of a database.
func KindOf(d *pb.DatabaseComparison) Kind {
	switch name := d.GetName(); {
	case capability.IsVolume(d.GetProviderId(), name):
		return Volume
	case strings.HasSuffix(name, fact.ObjectEnding):
		return Object
	case name == capability.CatalogOf(fact.AppOf(name)):
		return Catalog
	}
	return Tables
}

// FindUndoneMigrations compares the migrations in the two summaries of a database.
func FindUndoneMigrations(d *pb.DatabaseComparison) {
	then := slices.Sorted(slices.Values(d.GetThen().GetMigrations()))
	d.UndoneMigrations = slices.DeleteFunc(slices.Clone(d.GetNow().GetMigrations()), func(name string) bool {
		_, found := slices.BinarySearch(then, name)
		return found
	})
}

// Inspector adds the details to the comparisons of one preview.
type Inspector struct {
	dir    string
	blocks int // that it may still read
	taken  map[Kind]int
}

// New returns an inspector. dir is for temporary files.
func New(dir string) *Inspector {
	return &Inspector{dir: dir, blocks: allBlocks, taken: map[Kind]int{}}
}

// Takes counts a database, and reports whether it is among the first of its kind.
func (i *Inspector) Takes(d *pb.DatabaseComparison) bool {
	i.taken[KindOf(d)]++
	return i.taken[KindOf(d)] <= MostDatabases
}

// Describe sets the details of a database. now or then is nil if it doesn't exist at that time.
func (i *Inspector) Describe(ctx context.Context, d *pb.DatabaseComparison, now, then pages.Reader) error {
	if KindOf(d) == Volume {
		return i.compareFiles(ctx, d, now, then)
	}
	present, err := i.count(ctx, d, now)
	if err != nil {
		return err
	}
	return i.compareTables(ctx, d, present, then)
}

// DescribeSaved compares a database that was described without an earlier state with a saved one.
// It removes the details that would need the present content.
func (i *Inspector) DescribeSaved(ctx context.Context, d *pb.DatabaseComparison, saved pages.Reader) error {
	present := listing[*pb.RowCount]{byName: map[string]*pb.RowCount{}}
	for _, t := range d.GetTables() {
		if present.byName[t.GetName()] = t.GetNow(); d.GetMoreTables() > 0 {
			present.cutAfter = t.GetName()
		}
	}
	switch d.Tables, d.Files = nil, nil; {
	case KindOf(d) == Catalog:
	case d.GetNow().GetSizeBytes() == 0:
		return i.Describe(ctx, d, nil, saved)
	case len(present.byName) > 0:
		return i.compareTables(ctx, d, present, saved)
	}
	return nil
}

// Label sets the paths of those databases that a catalog lists as SQLite files. It may be nil.
func (i *Inspector) Label(ctx context.Context, all []*pb.DatabaseComparison, catalog pages.Reader) error {
	return i.read(ctx, catalog, func(ask query) error {
		for _, d := range all {
			paths, err := ask("SELECT substr(path, 1, 255) FROM databases WHERE name = ? AND path NOT NULL LIMIT 1", d.GetName())
			if err != nil {
				return err
			}
			d.Label = cmp.Or(d.GetLabel(), shown(strings.Join(paths, "")))
		}
		return nil
	})
}

func (i *Inspector) compareTables(
	ctx context.Context, d *pb.DatabaseComparison, present listing[*pb.RowCount], then pages.Reader,
) error {
	earlier, err := i.count(ctx, d, then)
	if err != nil {
		return err
	}
	var differing, equal []*pb.TableComparison
	pairs(present, earlier, func(name string, now, then *pb.RowCount) {
		if t := (&pb.TableComparison{Name: shown(name), Now: now, Then: then}); proto.Equal(now, then) {
			equal = append(equal, t)
		} else {
			differing = append(differing, t)
		}
	})
	for _, some := range [][]*pb.TableComparison{differing, equal} {
		slices.SortFunc(some, func(a, b *pb.TableComparison) int { return cmp.Compare(a.GetName(), b.GetName()) })
	}
	all := slices.Concat(differing, equal)
	d.Tables = all[:min(len(all), mostTables)]
	d.MoreTables += uint32(len(all) - len(d.GetTables()))
	return nil
}

// tablesQuery leaves out virtual tables, whose rows are in other tables. The summary of a database
// covers the cluster's own tables.
const tablesQuery = `SELECT name FROM sqlite_schema WHERE type = 'table' AND rootpage > 0 AND length(name) <= 1000
	AND name NOT GLOB 'sqlite_*' AND name NOT GLOB 'wasmatrix_*' ORDER BY 1 LIMIT ?`

// count counts the rows of a database's tables, and sets the name of its object.
func (i *Inspector) count(ctx context.Context, d *pb.DatabaseComparison, file pages.Reader) (listing[*pb.RowCount], error) {
	l := listing[*pb.RowCount]{byName: map[string]*pb.RowCount{}}
	err := i.read(ctx, file, func(ask query) error {
		tables, err := ask(tablesQuery, strconv.Itoa(listedTables))
		if len(tables) == listedTables {
			l.cutAfter = tables[listedTables-1]
		}
		if KindOf(d) == Object && d.GetLabel() == "" {
			name, _ := ask("SELECT substr(name, 1, 255) FROM (" + fact.ObjectNameQuery + ") LIMIT 1") // it may have only an id
			d.Label = shown(strings.Join(name, ""))
		}
		for _, name := range tables {
			rows, ok := ask.count("(SELECT 1 FROM " + quoted(name) + " LIMIT " + strconv.Itoa(firstRows) + ")")
			l.byName[name] = &pb.RowCount{Rows: rows, AtLeast: !ok || rows == firstRows}
		}
		for _, name := range tables {
			if l.byName[name].GetRows() < firstRows {
				continue
			}
			if rows, ok := ask.count(quoted(name)); ok {
				l.byName[name] = &pb.RowCount{Rows: rows}
			}
		}
		return err
	})
	return l, err
}

func quoted(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

func (i *Inspector) compareFiles(ctx context.Context, d *pb.DatabaseComparison, now, then pages.Reader) error {
	var both [2]listing[string]
	for side, file := range []pages.Reader{now, then} {
		if err := i.read(ctx, file, func(ask query) error {
			rows, err := ask(volume.VersionsQuery, strconv.Itoa(listedFiles))
			both[side].byName = make(map[string]string, len(rows))
			for _, row := range rows {
				version, path, _ := strings.Cut(row, " ")
				if both[side].byName[path] = version; len(rows) == listedFiles {
					both[side].cutAfter = path
				}
			}
			return err
		}); err != nil {
			return err
		}
	}
	d.Files = &pb.NameChanges{Incomplete: both[0].cutAfter+both[1].cutAfter != ""}
	pairs(both[0], both[1], func(path, now, then string) {
		if now != then {
			AddName(d.GetFiles(), path, now != "", then != "")
		}
	})
	return nil
}

// query returns the first column of a statement's rows.
type query func(text string, args ...string) ([]string, error)

// count counts rows, and reports whether that was possible within the limit of blocks.
func (ask query) count(from string) (uint64, bool) {
	found, err := ask("SELECT count(*) FROM " + from)
	rows, invalid := strconv.ParseUint(strings.Join(found, ""), 10, 64)
	return rows, err == nil && invalid == nil
}

// read opens a database, unless it is nil.
func (i *Inspector) read(ctx context.Context, file pages.Reader, use func(query) error) error {
	if file == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	within := &limited{Reader: file, most: max(i.blocks/4, leastBlocks)}
	defer func() { i.blocks -= within.read }()
	return sqlite.Read(ctx, within, i.dir, func(ask func(string, ...string) ([]string, error)) error { return use(ask) })
}

var errTooLarge = errors.New("the database is too large for a preview")

// limited is a database of which only so many blocks can be read.
type limited struct {
	pages.Reader

	read, most int
}

// ReadBlock implements [pages.Reader].
func (l *limited) ReadBlock(n uint32, offset int, to []byte) error {
	if n > 0 { // each statement reads the header
		if l.read++; l.read > l.most {
			return errTooLarge
		}
	}
	return l.Reader.ReadBlock(n, offset, to)
}
