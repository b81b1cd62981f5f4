package backup

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/backup/store"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const hashPrefix = "sha256:"

// shelf lists the modules and packed directories in a backup, or some contents of its blobs. Each
// is stored once, for all entries.
//
// The writer can't read which ones old entries need. So it marks a module in unusedDir when no
// release has it any more, and deletes it when all entries from before the mark are gone.
type shelf struct {
	unusedDir  string
	stored     map[string]*stream // by hash
	unused     map[string]string  // the names of the marks, by hash
	unfinished []*stream
}

func listModules(ctx context.Context, in store.Store) (*shelf, error) {
	return listShelf(ctx, in, moduleDir, unusedDir)
}

func listShelf(ctx context.Context, in store.Store, dir, unusedDir string) (*shelf, error) {
	m := &shelf{unusedDir: unusedDir, stored: map[string]*stream{}, unused: map[string]string{}}
	for s, err := range streams(ctx, in, dir, "") {
		if err != nil {
			return nil, err
		}
		switch digits, _, ours := splitID(s.id); {
		case ours && s.sound && m.stored[hashPrefix+digits] == nil:
			m.stored[hashPrefix+digits] = s
		case ours:
			m.unfinished = append(m.unfinished, s)
		}
	}
	for o, err := range in.List(ctx, unusedDir, "") {
		if err != nil {
			return nil, err
		}
		if digits, _, ours := splitID(o.Name); ours {
			m.unused[hashPrefix+digits] = o.Name
		}
	}
	return m, nil
}

func moduleID(hash string, now time.Time) string {
	return fmt.Sprintf("%s-%d", strings.TrimPrefix(hash, hashPrefix), now.UnixNano())
}

// saveModules stores the modules that the backup lacks. Those that this node can't read are left
// out. That is a failure unless only a rollback needs them: a restored cluster may lack those for
// good.
func (w *writer) saveModules(ctx context.Context, r *round) error {
	for _, hash := range w.metadata.modules {
		if err := w.unmark(ctx, w.shelf, hash); err != nil {
			return err
		}
		if w.shelf.stored[hash] != nil {
			continue
		}
		u := w.to.upload(ctx, moduleDir, moduleID(hash, w.now()))
		if err := w.copyModule(u, hash); err != nil && u.err == nil {
			if runs(w.metadata.snapshot, hash) {
				r.leaveOut(fmt.Sprintf("module %.19s", hash), err)
			}
			continue
		}
		if err := w.complete(u, trailerMark); err != nil {
			return err
		}
		w.shelf.stored[hash] = &stream{} // the next survey lists its parts
	}
	return nil
}

// unmark records that something on a shelf is needed again.
func (w *writer) unmark(ctx context.Context, on *shelf, hash string) error {
	if mark := on.unused[hash]; mark != "" {
		if err := w.to.Delete(ctx, path.Join(on.unusedDir, mark)); err != nil {
			return err
		}
		delete(on.unused, hash)
	}
	return nil
}

func (w *writer) copyModule(to io.Writer, hash string) error {
	from, err := w.cfg.Module(hash)
	if err != nil {
		return err
	}
	defer from.Close()
	_, err = copyChecked(to, from, hash)
	return err
}

// copyChecked copies a module, and returns a [damaged] error unless it has its hash.
func copyChecked(to io.Writer, from io.Reader, hash string) (size int64, _ error) {
	sum := sha256.New()
	size, err := io.Copy(io.MultiWriter(to, sum), from)
	if err == nil && hashPrefix+hex.EncodeToString(sum.Sum(nil)) != hash {
		err = damaged{errors.New("its content has another hash")}
	}
	return size, err
}

// runs reports whether the current release of an app needs a module.
func runs(s *pb.Snapshot, hash string) bool {
	return slices.ContainsFunc(s.GetApps(), func(app *pb.SavedApp) bool {
		return release.History{release.History(app.GetReleases()).Current()}.Stored()[hash] != 0
	})
}

// pruneShelf marks what the newest entry doesn't need, and deletes what no entry since a time
// needs. It returns the size of the rest.
func (w *writer) pruneShelf(ctx context.Context, on *shelf, needed func(string) bool, oldest time.Time) (size int64, _ error) {
	for hash, s := range on.stored {
		size += s.size()
		mark := on.unused[hash]
		switch _, since, _ := splitID(mark); {
		case needed(hash):
		case mark == "":
			mark = moduleID(hash, w.now())
			if err := w.to.Put(ctx, path.Join(on.unusedDir, mark), []byte("\n")); err != nil {
				return 0, err
			}
			on.unused[hash] = mark
		case since.Before(oldest):
			delete(on.stored, hash) // also if only some of its parts go
			if err := w.delete(ctx, append(s.names(), path.Join(on.unusedDir, mark))); err != nil {
				return 0, err
			}
			size -= s.size()
			delete(on.unused, hash)
		}
	}
	return size, nil
}
