package history

import (
	"maps"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/calendar"
)

// Recent is how long the newest changes of production are spared, up to half of the room.
const Recent = calendar.Day

const (
	// wholeShare is the share of an app that has all records of a segment.
	wholeShare = 1000
	// leastPart divides a segment, or the room of the log. Thinning spares an app that has less: it
	// would rewrite much to free little.
	leastPart = 16
)

// shares returns the field of that name for the draft's description.
func (d *draft) shares() map[string]uint32 {
	all := map[string]uint32{}
	for app, size := range d.sizes {
		if size*leastPart >= len(d.records) {
			all[app] = uint32(int64(size) * wholeShare / int64(len(d.records)))
		}
	}
	return all
}

// victims says whose records thinning removes next.
type victims struct {
	isPreview func(app string, at time.Time) bool
	largest   map[string]int64 // empty while there are previews
}

// chooseVictims returns the previews, or else the apps that have most, and the segments to take
// from, which are among the first saved ones. Apps that are nearly as large are victims, too, so
// that a segment isn't rewritten for each one.
func chooseVictims(all []*segment, saved int, room int64, isPreview func(string, time.Time) bool) (victims, []*segment) {
	v := victims{isPreview: isPreview}
	if slices.ContainsFunc(all[:saved], v.anyIn) {
		return v, all[:saved]
	}
	older, most := min(saved, firstRecent(all, room)), int64(0)
	v.largest = map[string]int64{}
	for n, s := range all {
		for app, share := range s.GetShares() {
			if n < older || v.largest[app] > 0 {
				v.largest[app] += s.bytes * int64(share) / wholeShare
				most = max(most, v.largest[app])
			}
		}
	}
	maps.DeleteFunc(v.largest, func(_ string, bytes int64) bool { return bytes < max(most*3/4, room/leastPart) })
	return v, all[:older]
}

// firstRecent returns where the segments begin that are spared for [Recent]. They have room for the
// largest change that is recorded, although that makes its app the largest.
func firstRecent(all []*segment, room int64) int {
	left := room/2 + room/leastPart
	for n, s := range slices.Backward(all) {
		left -= s.bytes
		if left < 0 || all[len(all)-1].GetNewest()-s.GetNewest() > int64(Recent) {
			return n + 1
		}
	}
	return 0
}

// in returns the victims in a segment, and whether each is a preview.
func (v victims) in(s *segment) map[string]bool {
	all := map[string]bool{}
	for app := range s.GetShares() {
		if preview := v.isPreview(app, time.Unix(0, s.GetOldest())); preview || v.largest[app] > 0 {
			all[app] = preview
		}
	}
	return all
}

func (v victims) anyIn(s *segment) bool { return len(v.in(s)) > 0 }
