package data

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
)

// move describes how a vote moves to the spare host while the faults of a round begin.
type move struct {
	from int
	// After the round, that host deletes its copies. If it crashes meanwhile, it finds them again
	// under their own names, or as those that were being deleted.
	crashes, renamed bool
}

// PlanMoves returns a schedule with four hosts and three votes. So each round's new voter is the
// host that has deleted its copies after the round before.
func PlanMoves(seed uint64) Schedule {
	s, random := Schedule{hosts: hosts + 1, tls: seed%2 == 0}, rand.New(rand.NewPCG(seed, 0x30fe))
	spare := hosts
	for range rounds + 1 {
		r := planRound(random)
		for n := range r.faults {
			r.faults[n].kind, r.faults[n].host = pick(random, outages), random.IntN(s.hosts)
		}
		spare = (spare + 1 + random.IntN(hosts)) % s.hosts
		r.move = &move{from: spare, crashes: random.IntN(3) > 0, renamed: random.IntN(2) == 0}
		s.rounds = append(s.rounds, r)
	}
	return s
}

// release lets the former voter of a round delete its copies.
func (s *sim) release(ctx context.Context, m *move) error {
	if m == nil {
		return nil
	}
	h := s.hosts[m.from]
	s.note("%s deletes its copies: %+v", h.nodeID(), *m)
	whileDown := func(do func(group, dir string) error) error {
		err := h.halt()
		for _, group := range groups {
			err = errors.Join(err, do(group, filepath.Join(h.dir, group, "group-1-"+s.founder)))
		}
		return errors.Join(err, h.start(ctx))
	}
	if err := whileDown(func(group, dir string) error { return copyDir(dir, h.olderCopy(group)) }); err != nil {
		return err
	}
	for _, group := range groups {
		once := func(_ context.Context, n *node) error { return releaseCopy(n.member(group)) }
		if err := s.until(ctx, func(ctx context.Context) error { return h.use(ctx, once) }); err != nil {
			return err
		}
	}
	return whileDown(func(group, dir string) error {
		if _, err := os.Stat(dir); err == nil {
			return fmt.Errorf("%s is still there", dir)
		}
		if !m.crashes {
			return nil
		}
		if m.renamed {
			dir = filepath.Join(h.dir, group, "released")
		}
		return os.Rename(h.olderCopy(group), dir)
	})
}

func releaseCopy(m member) error {
	if has, err := m.Leftover(); !has || err != nil {
		return errors.Join(errors.New("the former voter finds no copy to delete"), err)
	}
	if err := m.Release(m.Copy()); err != nil {
		return err
	}
	if has, err := m.Leftover(); has || !m.Copy().GetAbstains() {
		return errors.Join(errors.New("the former voter still has a copy, or may vote without one"), err)
	}
	return nil
}
