package volumes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// item is a local file, and its path in the guest.
type item struct {
	fs.FileInfo

	from, to string
	below    string // its path in the copied directory, or "."
	isSQLite bool   // it begins like such a file
	// isDatabase says that it is loaded. Other files keep their bytes until the app opens them.
	isDatabase bool
	journals   []item // those of a plain file, which arrive together with it
}

// plan lists what to copy, and checks it while the process still runs. Databases come last, since
// their rows may name the files.
func (d *disk) plan(ctx context.Context, from, given string) ([]item, error) {
	ctx, hangUp := context.WithCancel(ctx)
	defer hangUp()
	if err := d.mount(ctx, 0); err != nil {
		return nil, err
	}
	to := d.resolve(given)
	if info, err := os.Stat(from); err == nil && !info.IsDir() && (strings.HasSuffix(given, "/") || d.isDirectory(ctx, to)) {
		to = path.Join(to, filepath.Base(from))
	}
	items, err := d.list(from, to)
	if err == nil && !d.spec.GetWasiProcess() {
		items = d.withDatabases(items)
	}
	if err == nil {
		items, err = withJournals(items)
	}
	joined := joinJournals(items)
	if err == nil {
		err = d.check(joined)
	}
	if err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w; nothing was copied", err)
	}
	return joined, d.meetShipped(ctx, items)
}

func (d *disk) list(from, to string) (items []item, _ error) {
	top, err := filepath.EvalSymlinks(from)
	if err != nil {
		return nil, err
	}
	err = filepath.Walk(top, func(name string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		if info.Mode().Type()&^(fs.ModeDir|fs.ModeSymlink) != 0 {
			d.cluster.Remark("%s is left out, because it is no file, directory or link", name)
			return nil
		}
		below, _ := filepath.Rel(top, name) // it is below
		it := item{FileInfo: info, from: name, below: filepath.ToSlash(below)}
		it.to = path.Join(to, it.below)
		if info.Mode().IsRegular() {
			it.isSQLite, err = looksAt(name, beginsLikeSQLite)
		}
		items = append(items, it)
		return err
	})
	return items, err
}

// looksAt reports whether a local file passes a test.
func looksAt(name string, test func(io.Reader) (bool, error)) (bool, error) {
	f, err := os.Open(name)
	if err != nil {
		return false, err
	}
	defer f.Close()
	return test(f)
}

func beginsLikeSQLite(file io.Reader) (bool, error) {
	magic, err := io.ReadAll(io.LimitReader(file, int64(len(sqltext.FileMagic))))
	return string(magic) == sqltext.FileMagic, err
}

// withDatabases chooses the files to load, moves them to the end, and drops their journals. The
// topmost one is loaded first, since it may become the app's own database.
func (d *disk) withDatabases(all []item) []item {
	var databases []item
	var plain []string
	likely := d.likelyDatabases(all)
	for _, it := range all {
		if !it.isSQLite {
			continue
		}
		at := "/" + it.to
		known := d.catalog.Name(at) != "" || at == d.spec.GetDatabaseFile()
		it.isDatabase = known || likely[it.to] || !d.contains(at) || it.leavesJournal()
		if it.isDatabase {
			databases = append(databases, it)
		} else {
			plain = append(plain, at)
		}
	}
	if len(plain) > 0 {
		d.cluster.Remark("these SQLite files stay plain files until the app opens them: %.300s", strings.Join(plain, ", "))
	}
	slices.SortStableFunc(databases, func(a, b item) int { return a.depth() - b.depth() })
	all = slices.DeleteFunc(all, func(it item) bool { return slices.ContainsFunc(databases, it.belongsTo) })
	return append(all, databases...)
}

var (
	databaseName = regexp.MustCompile(`(?i)\.(db3?|sqlite3?)$`)
	// archive matches the directories of files that are only kept, and copyName the names of copies.
	archive  = regexp.MustCompile(`(?i)(^|[/_.-])(backups?|uploads?|attachments?|snapshots?|archives?)/`)
	copyName = regexp.MustCompile(`(?i)(^|[^a-z])(bak|backup|old|copy|20\d\d)([^a-z]|$)`)
	// store matches the directories that have uploads, unless they have the topmost database.
	store = regexp.MustCompile(`(?i)(^|/)(storage|files|media)/`)
)

// likelyDatabases returns the paths of the SQLite files that an app seems to use. Scripts may query
// them before the app has opened them.
func (d *disk) likelyDatabases(all []item) map[string]bool {
	all = slices.DeleteFunc(slices.Clone(all), func(it item) bool {
		inVolume := strings.TrimPrefix("/"+it.to, d.spec.GetVolume())
		return !it.isSQLite || archive.MatchString(inVolume) || copyName.MatchString(path.Base(it.below))
	})
	topmost, likely := math.MaxInt, map[string]bool{}
	for _, it := range all {
		if databaseName.MatchString(it.to) {
			topmost = min(topmost, it.depth())
		}
	}
	for _, it := range all {
		if databaseName.MatchString(it.to) {
			likely[it.to] = it.depth() == topmost || !store.MatchString(it.below)
		} else {
			likely[it.to] = it.depth() == 0 && topmost > 0
		}
	}
	return likely
}

func (it item) depth() int { return strings.Count(it.below, "/") }

// leavesJournal reports whether a file is copied alone, although its content depends on another.
func (it item) leavesJournal() bool {
	return it.below == "." && slices.ContainsFunc(journals, func(ending string) bool {
		info, err := os.Stat(it.from + ending)
		return err == nil && info.Size() > 0
	})
}

// belongsTo reports whether a file is a database, or one of its journals. Loading includes those.
func (it item) belongsTo(database item) bool {
	ending, ok := strings.CutPrefix(it.from, database.from)
	return ok && (ending == "" || slices.Contains(journals, ending))
}

// check returns an error if an item can't be copied. A file and its journals need room beside
// those that they replace.
func (d *disk) check(items []item) error {
	quota := int64(d.spec.GetVolumeBytes())
	used, most := int64(d.volume.Used()), int64(0)
	cleared := map[string]bool{}
	for _, it := range items {
		for _, partial := range partialsOf(it) {
			if !it.IsDir() && !cleared[partial] {
				left, _ := d.root.Lookup(partial, false) // only an interrupted command leaves one
				used, cleared[partial] = used-left.Size, true
			}
		}
		var freed int64
		for _, one := range it.members() {
			replaced, err := d.checkName(one)
			if err == nil {
				err = d.checkLink(one)
			}
			if err != nil {
				return err
			}
			freed += replaced
			if one.Mode().IsRegular() && !one.isDatabase && one.Size() > 0 {
				used += one.Size()
				most = max(most, used)
			}
		}
		used -= freed
	}
	if most > quota {
		return fmt.Errorf("the volume would need %s, which exceeds its quota of %s; raise volume-size",
			humanize.IBytes(uint64(most)), humanize.IBytes(uint64(quota)))
	}
	return nil
}

// checkQuota returns an error if a database is too large. All have the quota that the others show.
func checkQuota(items []item, others []*pb.Database) error {
	at := slices.IndexFunc(others, func(d *pb.Database) bool {
		return d.GetProviderId() == capability.TypeSQL && d.GetQuotaBytes() > 0
	})
	for _, it := range items {
		if at >= 0 && it.isDatabase && uint64(it.Size()) > others[at].GetQuotaBytes() {
			return rpc.Errorf(rpc.InvalidRequest, "%s has %s, which exceeds the quota of %s for a database; "+
				"raise it with `wasmatrix provider update sql --set quota=SIZE`; nothing was copied",
				it.from, humanize.IBytes(uint64(it.Size())), humanize.IBytes(others[at].GetQuotaBytes()))
		}
	}
	return nil
}

// checkName returns the size of the plain file that an item replaces, or an error if the item can't
// have its path.
func (d *disk) checkName(it item) (replaced int64, _ error) {
	at := path.Join("/", it.to)
	known := d.catalog.Name(at)
	switch {
	case it.isDatabase && files.IsTemporary(at) && known == "":
		return 0, fmt.Errorf("%s would be gone when the process starts; choose a path outside of /tmp", at)
	case !it.isDatabase && !d.contains(at):
		return 0, fmt.Errorf("%s is not in the volume, which is %s", at, d.spec.GetVolume())
	case d.spec.GetWasiProcess() && known != "":
		return 0, fmt.Errorf("%s is the replicated database %s, which a WASI server can't write; save it with `wasmatrix volume get`, "+
			"and remove it with `wasmatrix sql --delete %[2]s` and `wasmatrix volume rm`", at, known)
	case !it.isDatabase && known != "":
		return 0, fmt.Errorf("%s is the database %s, so only an SQLite file can replace it", at, known)
	case known != "":
		return 0, nil
	}
	old, err := d.root.Lookup(it.to, it.IsDir())
	if errors.Is(err, files.ErrNotExist) {
		_, err = d.root.Lookup(path.Base(it.to), false) // a missing directory hides an invalid name
		if err == nil || errors.Is(err, files.ErrNotExist) {
			return 0, nil
		}
	}
	switch {
	case err != nil:
		return 0, fmt.Errorf("%q can't be a path in the volume: %w", at, err)
	case (old.Kind == files.Directory) != it.IsDir():
		return 0, fmt.Errorf("only one of %s and %s is a directory; remove the second one with `wasmatrix volume rm`", it.from, at)
	case old.Kind == files.Regular:
		return old.Size, nil
	}
	return 0, nil
}

// checkLink returns an error if an absolute link leaves the volume, and names a relative one whose
// target isn't copied.
func (d *disk) checkLink(it item) error {
	if it.Mode()&fs.ModeSymlink == 0 {
		return nil
	}
	target, err := os.Readlink(it.from)
	switch slashed := filepath.ToSlash(target); {
	case filepath.IsAbs(target) && !d.contains(slashed):
		return fmt.Errorf("%s links to %s, which is not in the volume %s; make the link relative, or remove it",
			it.from, target, d.spec.GetVolume())
	case !filepath.IsAbs(target) && !filepath.IsLocal(path.Join(path.Dir(it.below), slashed)):
		d.cluster.Remark("%s links to %s, which isn't copied; the app sees only what it has at that path", it.from, target)
	}
	return err
}

// contains reports whether an absolute path of the guest is in the volume.
func (d *disk) contains(name string) bool {
	name = path.Clean(name) + "/"
	return !strings.HasPrefix(name, "/tmp/") && strings.HasPrefix(name, strings.TrimSuffix(d.spec.GetVolume(), "/")+"/")
}
