package volume

import (
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// SetMode implements [files.Volume]. Only links have a target, and they have no mode. So other
// files keep their mode in that column, in octal.
func (v *Volume) SetMode(number uint64, mode files.Mode) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if f := v.files[number]; f != nil {
		modified := f.modified
		v.touchLocked(f)
		f.target, f.modified = strconv.FormatUint(uint64(mode.Bits()), 8), modified
	}
}

// withMode decodes what [Volume.SetMode] has stored.
func withMode(s files.Stored) files.Stored {
	if s.Kind != files.Link && s.Target != "" {
		if bits, err := strconv.ParseUint(s.Target, 8, 12); err == nil {
			s.Mode, s.Target = files.ModeOf(uint32(bits)), ""
		}
	}
	return s
}

// createdMark begins the time of creation, which a file without a mode keeps in the same column.
// Only programs for Node.js see that time, and they set no modes.
const createdMark = "@"

// storedTarget returns the value for that column.
func (f *file) storedTarget() string {
	if f.target != "" || f.kind == files.Link || f.created == f.modified {
		return f.target
	}
	return createdMark + strconv.FormatInt(f.created, 10)
}

// withCreation decodes what [file.storedTarget] has added.
func withCreation(s files.Stored) files.Stored {
	s.Created = s.Modified
	digits, marked := strings.CutPrefix(s.Target, createdMark)
	if created, err := strconv.ParseInt(digits, 10, 64); marked && err == nil && s.Kind != files.Link {
		s.Created, s.Target = created, ""
	}
	return s
}

// Space implements [files.Volume]. The disks may have less room than the quota leaves.
func (v *Volume) Space() files.Space {
	v.mu.Lock()
	defer v.mu.Unlock()
	return files.Space{
		Bytes: v.cfg.Quota, FreeBytes: max(0, min(v.cfg.Quota-v.used, v.room.blobs-int64(v.cache.dirty))),
		Names: maxNames, FreeNames: int64(max(0, maxNames-v.names)),
	}
}
