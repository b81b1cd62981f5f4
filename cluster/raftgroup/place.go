package raftgroup

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

// place records which founding of the group a node belongs to, and the directory of its log. It is
// stored in one small file, and a node switches by writing it.
type place struct {
	raftlink.Founding

	Dir string `json:"dir"`
	// Pending is set while this node founds the group, until the first configuration is on disk.
	Pending bool `json:"founding,omitempty"`
}

// place returns the node's place, if it has one. The mark has a checksum and isn't deleted with the
// directory, so it corrects the file. But a new founding is in the file first.
func (g *Group[S]) place(seated *Seat[S]) (p place, ok bool, err error) {
	if seated != nil {
		return seated.place, true, nil
	}
	p, ok, err = readPlace(g.cfg.Dir)
	m := g.guard.Mark()
	marked := place{Founding: m.Founding, Dir: m.Dir}
	want := g.Wanted()
	switch newer := ok && p.Generation > m.Generation; {
	case m.Generation == 0 || m.Dir == "" || p == marked:
		return p, ok, err
	case newer && want == nil: // only the leader can tell a new founding from a changed digit
		return place{}, false, nil
	case newer && p.Founding == raftlink.Founding{Generation: want.GetGeneration(), Founder: want.GetFounderId()}:
		return p, true, nil
	}
	return marked, true, writePlace(g.cfg.Dir, marked)
}

// verifyPlace writes the file again unless it has the place of the seat. Otherwise the node would
// depend on its mark alone at the next start.
func (g *Group[S]) verifyPlace(s *Seat[S]) error {
	const part = "the record of the founding"
	g.switching.Lock()
	defer g.switching.Unlock()
	if g.Current() != s {
		return nil
	}
	if p, _, err := readPlace(g.cfg.Dir); err != nil || p != s.place {
		g.guard.Damage.Found(part, damage.Errorf(placePath(g.cfg.Dir), "it is changed, missing or unreadable"))
		if err := writePlace(g.cfg.Dir, s.place); err != nil {
			return fmt.Errorf("write this node's group again: %w", err)
		}
	}
	g.guard.Damage.Healed(part)
	return nil
}

func placePath(dir string) string { return filepath.Join(dir, "group.json") }

// readPlace returns the node's place, if it has one.
func readPlace(dir string) (p place, ok bool, err error) {
	raw, err := os.ReadFile(placePath(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return p, false, nil
	}
	if err != nil {
		return p, false, fmt.Errorf("read this node's group: %w", err)
	}
	if err := json.Unmarshal(raw, &p); err != nil || p.Generation == 0 || p.Dir == "" || p.Dir != filepath.Base(p.Dir) {
		return p, false, fmt.Errorf("%s is damaged (%q): move its directory away, and this node joins the group again",
			placePath(dir), raw)
	}
	return p, true, nil
}

// writePlace durably stores a node's place.
func writePlace(dir string, p place) error {
	raw, err := json.Marshal(p)
	if err != nil {
		return err
	}
	if err := atomicfile.MkdirAll(dir); err != nil {
		return err
	}
	return atomicfile.Write(placePath(dir), raw)
}
