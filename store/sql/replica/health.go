package replica

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// health holds what has become of a file's damage. Each pointer counts only while it is the one
// that [pages.File.Damage] returns.
type health struct {
	suspect atomic.Bool                       // the file should be read soon, although no damage is known
	unread  atomic.Bool                       // its first block should be read soon
	stuck   atomic.Pointer[pages.DamageError] // several attempts to heal it have failed
	lost    atomic.Pointer[pages.DamageError] // all replicas have answered, and none can heal it

	// Only keepHealing uses these fields.
	scanned  *pages.DamageError // all bad blocks are known
	failures int                // attempts since then
}

const partPrefix = "database "

// part returns what messages call a database.
func (k key) part() string {
	if k.provider == capability.TypeSQL { // the provider that every cluster has
		return partPrefix + k.name
	}
	return partPrefix + k.name + " of provider " + k.provider
}

func isDamage(err error) bool {
	_, is := errors.AsType[*pages.DamageError](err)
	return is
}

// healing reports whether a database is damaged, and will probably be healed in a moment.
func (f *fsm) healing(s *stored) bool {
	why := s.file.Damage()
	return why != nil && f.caughtUp.Load() && s.health.stuck.Load() != why && s.health.lost.Load() != why
}

// named returns the database that has a file, or nil if another file has replaced that one.
func (f *fsm) named(k key, file string) *stored {
	if s := f.withFile(k); s != nil && s.base == file {
		return s
	}
	return nil
}

// marks returns what a manifest says about the damage of a database.
func (s *stored) marks() (cause string, disputed []uint32) {
	if why := s.file.Damage(); why != nil {
		return strings.ToValidUTF8(why.Cause, "?"), s.file.Disputed()
	}
	return "", nil
}

// lose records that no replica can heal a damage.
func (f *fsm) lose(k key, s *stored, why *pages.DamageError) {
	if why != nil && s.file.Damage() == why {
		f.damage.Found(k.part(), why)
		f.damage.Lost(k.part())
		s.health.lost.Store(why)
	}
}

// report takes the databases off the list of damage that are good again, or gone.
func (f *fsm) report() {
	listed := f.damage.Open()
	if len(listed) == 0 {
		return
	}
	f.mu.Lock()
	open, damaged := f.horizon != nil, map[string]bool{}
	for _, s := range f.stored {
		if s.file.Damage() != nil {
			damaged[s.part()] = true
		}
	}
	f.mu.Unlock()
	for _, finding := range listed {
		if open && strings.HasPrefix(finding.Part, partPrefix) && !damaged[finding.Part] {
			f.damage.Healed(finding.Part)
		}
	}
	for _, s := range f.databases() { // a reader may have found more meanwhile
		f.reportDamage(s)
	}
}

// reportDamage puts a database on the list of damage if it is damaged.
func (f *fsm) reportDamage(s *stored) {
	if why := s.file.Damage(); why != nil {
		f.damage.Found(s.part(), why)
	}
}

// mark writes to the manifest which databases are damaged, so that the next start knows.
func (f *fsm) mark() error {
	marks := func(d *pb.StoredDatabase) (string, []uint32) {
		if s := f.named(key{d.GetProviderId(), d.GetName()}, d.GetContent().GetName()); s != nil {
			return s.marks()
		}
		return d.GetDamage(), d.GetDisputed()
	}
	return f.snapshots.amend(
		func(d *pb.StoredDatabase) bool {
			cause, disputed := marks(d)
			return cause != d.GetDamage() || !slices.Equal(disputed, d.GetDisputed())
		},
		func(d *pb.StoredDatabase) error {
			d.Damage, d.Disputed = marks(d)
			return nil
		})
}
