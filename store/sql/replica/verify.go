package replica

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

const (
	// pacedBlocks is how many blocks a scan reads between pauses.
	pacedBlocks = 256
	// healPatience is how long verify waits for the healing of what it has found.
	healPatience = time.Minute
)

// verify reads all files of a seat, compares them with those of the other replicas, and waits for
// the healing of damaged databases.
func (g *Group) verify(ctx context.Context, s *seat, pace damage.Pace) error {
	f := s.State
	ctx, cancel := s.While(ctx)
	defer cancel()
	if err := f.snapshots.verify(f.damage); err != nil {
		return err
	}
	if !await(ctx, s, 0) {
		return cmp.Or(ctx.Err(), errors.New("this node hasn't caught up with the leader of the databases; try it again"))
	}
	err := f.scanAll(ctx, pace)
	for _, d := range f.snapshots.current().GetDatabases() {
		err = errors.Join(err, f.scanStaged(ctx, d, pace))
	}
	if err = errors.Join(err, g.keeper(s).Verify(ctx, pace.Read)); ctx.Err() != nil {
		return ctx.Err()
	}
	_, failure := g.compare(ctx, s)
	for _, d := range f.databases() {
		if why := d.file.Damage(); why != nil && len(d.file.Bad())+len(d.file.Disputed()) == 0 { // somebody has put the file back
			d.health.stuck.Store(nil)
			d.health.lost.Store(nil)
		}
	}
	f.heal.send()
	for _, d := range f.databases() {
		until(ctx, healPatience, func() bool { return !f.healing(d) })
	}
	f.report()
	return errors.Join(err, failure)
}

// scanAll scans all databases. It returns the first error.
func (f *fsm) scanAll(ctx context.Context, pace damage.Pace) (err error) {
	unpaced := 0 // blocks at the ends of files, and one for opening each
	for _, s := range f.databases() {
		err = cmp.Or(err, f.scan(ctx, s, pace))
		if unpaced += 1 + int(pages.Blocks(s.file.State().Size)%pacedBlocks); unpaced >= pacedBlocks {
			if err := pace.Read(ctx, unpaced*pages.BlockSize); err != nil {
				return err
			}
			unpaced = 0
		}
	}
	return err
}

// scan reads a database, so that its file knows all bad blocks.
func (f *fsm) scan(ctx context.Context, s *stored, pace damage.Pace) error {
	err := s.file.CheckPath()
	block := make([]byte, pages.BlockSize)
	for n := uint32(0); n < pages.Blocks(s.file.State().Size) && (err == nil || isDamage(err)); n++ {
		if _, err = s.file.Check(n, block); n%pacedBlocks == pacedBlocks-1 {
			err = cmp.Or(pace.Read(ctx, pacedBlocks*pages.BlockSize), err)
		}
	}
	if err != nil && !isDamage(err) && f.named(s.key, s.base) == s { // a new copy closes the old files
		return err
	}
	s.health.suspect.Store(false)
	return nil
}

// scanStaged reads the staged file of a database in the manifest. Its damage does no harm yet: the
// commit finds it again, and the database is healed then.
func (f *fsm) scanStaged(ctx context.Context, d *pb.StoredDatabase, pace damage.Pace) error {
	if d.GetStaged() == nil {
		return nil
	}
	file, err := os.Open(filepath.Join(f.dir, d.GetStaged().GetName()))
	if errors.Is(err, fs.ErrNotExist) { // as after a newer snapshot
		return nil
	}
	if err != nil {
		return err
	}
	defer file.Close()
	for r, count := readStaged(file, d.GetStaged().GetChecksums()), 1; r.more() && err == nil; count++ {
		if _, _, good := r.next(); !good {
			f.log.WarnContext(ctx, "a block of an uncommitted transaction is damaged; this node gets it from another voter at the commit",
				"path", file.Name())
			break
		}
		if count%pacedBlocks == 0 {
			err = pace.Read(ctx, pacedBlocks*record)
		}
	}
	return err
}
