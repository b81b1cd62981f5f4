package raftgroup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// releasedDir has a copy while it is being deleted, so that no seat opens a part of it.
const releasedDir = "released"

func (g *Group[S]) isWanted() bool { return slices.Contains(g.wantedMembers(), g.cfg.NodeID) }

// Leftover reports whether this node has a copy although it should have none. It also returns an
// error if that copy is from an earlier founding, whose last writes the group may lack.
func (g *Group[S]) Leftover() (has bool, _ error) {
	if len(g.wantedMembers()) == 0 || g.isWanted() {
		return false, nil
	}
	entries, err := os.ReadDir(g.cfg.Dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return true, err
	}
	for _, e := range entries {
		switch name := e.Name(); {
		case name == releasedDir, name == g.guard.Mark().Dir:
			has = true
		case strings.HasPrefix(name, "group-") && g.Copy().GetLastIndex() == 0:
			return true, fmt.Errorf("%s is from before `wasmatrix operator recover`, and may have writes that were lost; "+
				"delete that directory if you don't need them", filepath.Join(g.cfg.Dir, name))
		}
	}
	return has, nil
}

// Release deletes this node's copy. The caller has taken the description was from [Group.Copy], and
// has then made sure that the voters have everything. Release fails if the node has been chosen
// again since.
func (g *Group[S]) Release(was *pb.DataCopy) error {
	g.switching.Lock()
	defer g.switching.Unlock()
	now, s := g.Copy(), g.Current()
	if g.isWanted() || now.GetLastIndex() != was.GetLastIndex() || now.GetGeneration() != was.GetGeneration() {
		return fmt.Errorf("this node is a member of %s again", g.kind.Name)
	}
	p, ok, err := g.place(s)
	switch {
	case err != nil || !ok:
		return err
	case p.Pending:
		return fmt.Errorf("this node is founding %s again", g.kind.Name)
	}
	if err := errors.Join(g.leave(s), g.emptyReleased()); err != nil {
		return err
	}
	if err := g.guard.Release(p.Founding, p.Dir); err != nil {
		return err
	}
	err = atomicfile.Rename(filepath.Join(g.cfg.Dir, p.Dir), filepath.Join(g.cfg.Dir, releasedDir))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	g.cfg.Spare(0) // tells the disk's budget that the history is gone
	return g.emptyReleased()
}

func (g *Group[S]) emptyReleased() error { return os.RemoveAll(filepath.Join(g.cfg.Dir, releasedDir)) }

// staysOut reports whether this node has deleted its copy, and needs no new one.
func (g *Group[S]) staysOut(p place) bool {
	if m := g.guard.Mark(); !m.Released || m.Founding != p.Founding || g.isWanted() {
		return false
	}
	_, err := os.Stat(filepath.Join(g.cfg.Dir, p.Dir))
	return errors.Is(err, os.ErrNotExist)
}
