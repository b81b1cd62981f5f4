package volume

import (
	"strconv"

	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// SetMode implements [files.Volume]. Only links have a target, and they have no mode. So other
// files keep their mode in that column, in octal. Version 0.4 ignores it there, and preserves it.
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

// Space implements [files.Volume]. The disks may have less room than the quota leaves.
func (v *Volume) Space() files.Space {
	v.mu.Lock()
	defer v.mu.Unlock()
	return files.Space{
		Bytes: v.cfg.Quota, FreeBytes: max(0, min(v.cfg.Quota-v.used, v.room.blobs-int64(v.cache.dirty))),
		Names: maxNames, FreeNames: int64(max(0, maxNames-v.names)),
	}
}
