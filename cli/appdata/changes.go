package appdata

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/wasmatrix/wasmatrix/backup/inspect"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/output"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// changes is what a command does to the data of an app. It is part of the JSON output.
type changes struct {
	// The first databases of each kind, and the number of the others.
	Databases     []databaseChange `json:"databases"`
	MoreDatabases int              `json:"more_databases"`
	Objects       []databaseChange `json:"objects"`
	MoreObjects   int              `json:"more_objects"`
	Buckets       []bucketChange   `json:"buckets"`
}

type databaseChange struct {
	ProviderID string `json:"provider_id"`
	Name       string `json:"name"`
	// The name of the object, or the path of the SQLite file.
	Label string `json:"label,omitempty"`
	// 0 if it doesn't exist at that time.
	BytesNow         uint64        `json:"size_bytes_now"`
	BytesThen        uint64        `json:"size_bytes_then"`
	UndoneMigrations []string      `json:"undone_migrations,omitempty"`
	Tables           []tableChange `json:"tables,omitempty"`
	MoreTables       int           `json:"more_tables,omitempty"`
	Files            *nameChanges  `json:"files,omitempty"`
}

type tableChange struct {
	Name string `json:"name"`
	// null if the table doesn't exist at that time.
	Now  *rowCount `json:"now"`
	Then *rowCount `json:"then"`
}

type rowCount struct {
	Rows    uint64 `json:"rows"`
	AtLeast bool   `json:"at_least"`
}

type bucketChange struct {
	ProviderID string       `json:"provider_id"`
	Name       string       `json:"name"`
	Kind       string       `json:"kind"`
	Written    uint64       `json:"written"`
	Deleted    uint64       `json:"deleted"`
	Names      *nameChanges `json:"names,omitempty"`
}

type nameChanges struct {
	Returned   nameList `json:"returned"`
	Replaced   nameList `json:"replaced"`
	Deleted    nameList `json:"deleted"`
	Incomplete bool     `json:"incomplete"`
}

type nameList struct {
	First []string `json:"first"`
	Count uint64   `json:"count"`
}

func changesOf(databases []*pb.DatabaseComparison, buckets []*pb.BucketChange) *changes {
	c := &changes{Databases: []databaseChange{}, Objects: []databaseChange{}, Buckets: []bucketChange{}}
	seen, hasFiles := map[inspect.Kind]int{}, map[string]bool{}
	for _, d := range databases {
		if !d.GetChanged() {
			continue
		}
		kind, list, more := inspect.KindOf(d), &c.Databases, &c.MoreDatabases
		if kind == inspect.Object {
			list, more = &c.Objects, &c.MoreObjects
		}
		if seen[kind]++; seen[kind] > inspect.MostDatabases {
			*more++
			continue
		}
		*list, hasFiles[d.GetName()] = append(*list, changeOf(d)), d.GetFiles() != nil
	}
	for _, b := range buckets {
		if b.GetWritten()+b.GetDeleted() > 0 && (!hasFiles[b.GetName()] || !capability.IsVolume(b.GetProviderId(), b.GetName())) {
			c.Buckets = append(c.Buckets,
				bucketChange{b.GetProviderId(), b.GetName(), kindOf(b), b.GetWritten(), b.GetDeleted(), namesOf(b.GetNames())})
		}
	}
	return c
}

func changeOf(d *pb.DatabaseComparison) databaseChange {
	c := databaseChange{
		ProviderID: d.GetProviderId(), Name: d.GetName(), Label: d.GetLabel(), BytesNow: d.GetNow().GetSizeBytes(),
		BytesThen: d.GetThen().GetSizeBytes(), UndoneMigrations: d.GetUndoneMigrations(), MoreTables: int(d.GetMoreTables()),
		Files: namesOf(d.GetFiles()),
	}
	rowsOf := func(count *pb.RowCount) *rowCount {
		if count == nil {
			return nil
		}
		return &rowCount{count.GetRows(), count.GetAtLeast()}
	}
	for _, t := range d.GetTables() {
		c.Tables = append(c.Tables, tableChange{t.GetName(), rowsOf(t.GetNow()), rowsOf(t.GetThen())})
	}
	return c
}

func namesOf(n *pb.NameChanges) *nameChanges {
	if n == nil {
		return nil
	}
	list := func(l *pb.NameList) nameList { return nameList{append([]string{}, l.GetFirst()...), l.GetCount()} }
	return &nameChanges{list(n.GetReturned()), list(n.GetReplaced()), list(n.GetDeleted()), n.GetIncomplete()}
}

// lines describes the changes for people.
func (c *changes) lines() (all []string) {
	for _, d := range c.Databases {
		all = append(all, d.lines("database")...)
	}
	all = appendMore(all, "", c.MoreDatabases, "database")
	for _, d := range c.Objects {
		all = append(all, d.lines("object")...)
	}
	all = appendMore(all, "", c.MoreObjects, "object")
	const mostBuckets = 20
	for _, b := range c.Buckets[:min(len(c.Buckets), mostBuckets)] {
		all = append(all, fmt.Sprintf("%ss of %s: write %d, delete %d", b.Kind, b.Name, b.Written, b.Deleted))
		all = append(all, b.Names.lines()...)
	}
	return appendMore(all, "", len(c.Buckets)-mostBuckets, "bucket")
}

func appendMore(lines []string, indent string, more int, noun string) []string {
	if more <= 0 {
		return lines
	}
	return append(lines, indent+"and "+output.Count(more, "more "+noun))
}

func (d databaseChange) lines(noun string) []string {
	title, action := noun+" "+d.Name, "replace by "+output.Size(d.BytesThen)
	switch {
	case d.Files != nil:
		title, files := "volume of "+strings.TrimSuffix(d.Name, capability.VolumeOf(""))+":", d.Files.lines()
		if len(files) == 0 {
			title += " its files have the same names, sizes and times"
		}
		return append([]string{title}, files...)
	case d.BytesThen == 0:
		action = "delete " + output.Size(d.BytesNow)
	case d.BytesNow == 0:
		action = "bring back " + output.Size(d.BytesThen)
	}
	if d.Label != "" && noun == "object" {
		title = "object " + quote(d.Label)
	} else if d.Label != "" {
		title += " (" + quote(d.Label) + ")"
	}
	all := []string{title + ": " + action}
	for _, t := range d.Tables {
		name := "table " + quote(t.Name)
		if d.BytesThen == 0 {
			all = append(all, fmt.Sprintf("  %s: %s", name, t.Now))
		} else {
			all = append(all, fmt.Sprintf("  %s: %s now, %s then", name, t.Now, t.Then))
		}
	}
	return appendMore(all, "  ", d.MoreTables, "table")
}

func (c *rowCount) String() string {
	switch {
	case c == nil:
		return "absent"
	case c.AtLeast && c.Rows == 0:
		return "not counted"
	case c.AtLeast:
		return "at least " + humanize.Comma(int64(c.Rows)) + " rows"
	case c.Rows == 1:
		return "1 row"
	}
	return humanize.Comma(int64(c.Rows)) + " rows"
}

func (n *nameChanges) lines() (all []string) {
	if n == nil {
		return nil
	}
	add := func(verb string, l nameList) {
		var names []string
		for _, name := range l.First {
			names = append(names, quote(name))
		}
		line := "  " + verb + " " + strings.Join(names, ", ")
		if more := int64(l.Count) - int64(len(names)); more > 0 {
			line += " and " + humanize.Comma(more) + " more"
		}
		if l.Count > 0 {
			all = append(all, line)
		}
	}
	add("bring back", n.Returned)
	add("replace", n.Replaced)
	add("delete", n.Deleted)
	if n.Incomplete {
		all = append(all, "  more may change: there are too many to compare them all")
	}
	return all
}

var plainName = regexp.MustCompile(`^[\w./-]+$`)

// quote quotes a name that could be mistaken for other output, or could control the terminal.
func quote(name string) string {
	if plainName.MatchString(name) {
		return name
	}
	return strconv.Quote(name)
}
