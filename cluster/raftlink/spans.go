package raftlink

import "slices"

// spans is a set of indices, as sorted ranges that don't touch. It is never changed in place.
type spans []span

type span struct{ first, last uint64 }

// next returns the lowest index from an index on, or 0.
func (all spans) next(from uint64) uint64 {
	for _, s := range all {
		if from <= s.last {
			return max(from, s.first)
		}
	}
	return 0
}

func (all spans) last() uint64 {
	if len(all) == 0 {
		return 0
	}
	return all[len(all)-1].last
}

func (all spans) with(index uint64) spans {
	added := span{index, index}
	var before, after spans
	for _, s := range all {
		switch {
		case s.last+1 < index:
			before = append(before, s)
		case s.first > index+1:
			after = append(after, s)
		default:
			added = span{min(added.first, s.first), max(added.last, s.last)}
		}
	}
	return slices.Concat(before, spans{added}, after)
}

func (all spans) without(from, to uint64) (rest spans) {
	if from > to {
		return all
	}
	for _, s := range all {
		if s.first < from {
			rest = append(rest, span{s.first, min(s.last, from-1)})
		}
		if s.last > to {
			rest = append(rest, span{max(s.first, to+1), s.last})
		}
	}
	return rest
}
