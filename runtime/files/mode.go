package files

import "time"

// Mode holds the twelve permission bits of Unix, which restrict nobody here. It is 0 until a
// program sets them, because WASI has no modes.
type Mode uint16

// ModeOf returns the mode with some bits.
func ModeOf(bits uint32) Mode { return 1<<15 | Mode(bits&0o7777) }

// Bits returns the permission bits.
func (m Mode) Bits() uint32 { return uint32(m & 0o7777) }

// SetMode sets the mode of the file at a path, or of h if the path is empty.
func (h *File) SetMode(path string, mode Mode) error {
	at, err := h.orItself(path)
	if err != nil {
		return err
	}
	return h.fs.storage.setMode(at.node, mode)
}

func (s *storage) setMode(n *node, mode Mode) error {
	if err := s.tree.change(n); err != nil {
		return err
	}
	if n.stored != 0 && n.mode != mode {
		s.volume.SetMode(n.stored, mode)
	}
	n.mode, n.times.changed = mode, time.Now().UnixNano()
	return nil
}

func (h *File) orItself(path string) (location, error) {
	if path == "" {
		return location{node: h.node}, nil
	}
	return h.fs.tree.existing(h.node, path, true)
}

// Space describes how much a volume or the scratch space can hold.
type Space struct{ Bytes, FreeBytes, Names, FreeNames int64 }

// Space describes the storage at a path, or that of h if the path is empty.
func (h *File) Space(path string) (Space, error) {
	at, err := h.orItself(path)
	if err != nil {
		return Space{}, err
	}
	if at.node.kind == Directory {
		at.dir = at.node
	}
	f := h.fs
	if at.node.stored != 0 || at.dir != nil && f.storage.lasts(at.dir) {
		return f.storage.volume.Space(), nil
	}
	free := max(0, f.quota.left())
	return Space{f.quota.limit, free, f.quota.limit / entryCost, free / entryCost}, nil
}
