package optimize

import "slices"

// deepest is the maximum nesting of the loops that the pass [Loops] makes. Each level adds a table.
const deepest = 8

// unit is a segment, or a loop of units. Among the units of a loop, jumps go forward or to the
// first one, which is a segment.
type unit struct {
	segment int    // or the first segment of the loop
	body    []unit // empty unless it is a loop
}

// inOneLoop keeps the order of the segments, and puts them into one loop.
func inOneLoop(segments []segment) []unit {
	var all []unit
	for n := range segments {
		all = append(all, unit{segment: n})
	}
	return []unit{{body: all}}
}

// nester is the pass [Loops]. Go moves rare paths to the end of a function, and the test of a loop
// behind its body. So the order of the segments doesn't tell where the loops are.
//
// nester finds the sets of segments that can reach each other, with Tarjan's algorithm. Each set is
// a loop. Without the jumps to its first segment, it falls into the sets of the next level.
type nester struct {
	segments []segment
	start    int   // the segment in which calls begin
	set      []int // the number of the innermost known set of each segment
	sets     int
	entries  [][]int // the segments that lead to each one
	sides    []int   // the segments in the middle of a loop that code outside of it leads to

	number, lowest []int // of each segment in the current search; 0 before its visit
	count          int
	stack          []int
}

// inLoops orders the segments so that only loops jump backward. It also returns the segments at
// which a loop is entered in its middle. It fails if loops are nested too deeply.
func inLoops(segments []segment, start int) (units []unit, sides []int, ok bool) {
	n := len(segments)
	t := &nester{segments: segments, start: start, set: make([]int, n), entries: make([][]int, n),
		number: make([]int, n), lowest: make([]int, n)}
	all := make([]int, n)
	for from, s := range segments {
		all[from] = from
		for _, to := range s.next {
			t.entries[to] = append(t.entries[to], from)
		}
	}
	if units, ok = t.order(all, -1, 0); !ok {
		return nil, nil, false
	}
	slices.Sort(t.sides)
	return units, slices.Compact(t.sides), true
}

// order returns the units of a set. It ignores the jumps to the segment head.
func (t *nester) order(members []int, head, depth int) (units []unit, ok bool) {
	for _, s := range members {
		t.number[s] = 0
	}
	// The search finds sets in reverse order, so the one with the first segment must be found last.
	var found [][]int
	for _, s := range members {
		if t.number[s] == 0 && (head < 0 || s == head) {
			found = t.search(s, head, found)
		}
	}
	for _, set := range slices.Backward(found) {
		first := set[0]
		if len(set) == 1 && (first == head || !slices.Contains(t.segments[first].next, first)) {
			units = append(units, unit{segment: first})
			continue
		}
		if depth == deepest {
			return nil, false
		}
		first = t.enter(set)
		body, ok := t.order(set, first, depth+1)
		if !ok {
			return nil, false
		}
		units = append(units, unit{segment: first, body: body})
	}
	return units, true
}

// search visits a segment, and appends the sets that it completes.
func (t *nester) search(s, head int, found [][]int) [][]int {
	t.count++
	t.number[s], t.lowest[s] = t.count, t.count
	own, below := t.set[s], len(t.stack)
	t.stack = append(t.stack, s)
	// The last segment that is visited comes directly after s, so s can still run into it.
	for _, next := range t.segments[s].next {
		if next == head || t.set[next] != own { // a complete set has another number
			continue
		}
		if t.number[next] == 0 {
			found = t.search(next, head, found)
		}
		if t.set[next] == own {
			t.lowest[s] = min(t.lowest[s], t.lowest[next])
		}
	}
	if t.lowest[s] < t.number[s] {
		return found
	}
	set := slices.Clone(t.stack[below:])
	t.stack = t.stack[:below]
	t.sets++
	for _, member := range set {
		t.set[member] = t.sets
	}
	return append(found, set)
}

// enter returns the first segment of the loop for a set, and notes its other entries. Many loops
// seem to have several, because Go writes no branch behind a call that panics.
//
// The entry that comes first in the code begins the loop. No other one can run into it without a
// jump, which would pay twice for one iteration.
func (t *nester) enter(set []int) int {
	entries := slices.DeleteFunc(slices.Sorted(slices.Values(set)), func(s int) bool {
		return s != t.start && !slices.ContainsFunc(t.entries[s], func(from int) bool { return t.set[from] != t.set[s] })
	})
	if len(entries) == 0 {
		return set[0]
	}
	t.sides = append(t.sides, entries[1:]...)
	return entries[0]
}
