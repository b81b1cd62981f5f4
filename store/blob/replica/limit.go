package replica

import (
	"slices"
	"time"
	"unique"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/internal/calendar"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// The growth of the history is measured in the last growthSeconds. It is steady if steadySeconds of
// them have a write.
const growthSeconds, steadySeconds = 600, 15

// limitHistory marks the deleted contents that exceed the limit for S3, in the order of
// [sortForSparing], and measures the others. The leader deletes an object once each voter has
// marked it. The caller holds the lock of k.former.
func (k *keeper) limitHistory(stored census, r *report) {
	var (
		deleted []*formerContent
		byApp   = map[unique.Handle[string]]int64{}
		largest = severalApps
	)
	for n := range k.former.contents {
		c := &k.former.contents[n]
		has := stored.set(c.mark, 0)
		if has != 0 { // the mark of any other content records that the limit has taken it
			c.mark &^= surplus
		}
		if has.is(used) || !r.caching && !c.is(surplus) {
			continue
		}
		deleted = append(deleted, c)
		byApp[c.app] += c.size
		if byApp[c.app] > byApp[largest] {
			largest = c.app
		}
	}
	limit, isPreview := k.cfg.HistoryLimit(), k.cfg.Previews()
	use := &pb.BlobBucketUse{HistoryLimitBytes: limit, LargestApp: largest.Value(), WeeklyBytes: weeklyGrowth(deleted, time.Now())}
	if limit > 0 {
		sortForSparing(deleted, limit, isPreview)
	}
	var (
		taken int64
		cut   time.Time
	)
	for _, c := range deleted {
		has, dropped := stored.set(c.mark, 0), time.Unix(0, c.dropped)
		switch {
		case limit > 0 && taken+c.size > limit:
			c.mark |= surplus | tried
			k.mover.again.CompareAndSwap(false, has.is(inS3))
		case has.is(inS3):
			use.HistoryBytes += c.size
			fallthrough
		case has != 0:
			taken += c.size
		}
		if gone := c.is(surplus) || has == 0 && c.is(tried); gone && dropped.After(cut) && !isPreview(c.app.Value(), dropped) {
			cut, use.CompleteSince = dropped, timestamppb.New(dropped)
		}
	}
	if !r.caching {
		r.crowdedOut = cut
	}
	r.history = use
}

// weeklyGrowth returns how many bytes the steady rewrites of the last minutes would drop in a week.
// Deletions of older contents don't count, and neither do a few large writes.
func weeklyGrowth(deleted []*formerContent, now time.Time) (bytes int64) {
	bySecond := make([]int64, growthSeconds)
	for _, c := range deleted {
		if age := max(0, now.Unix()-c.written); age < growthSeconds {
			bySecond[age] += c.size
		}
	}
	slices.Sort(bySecond)
	for _, written := range bySecond {
		bytes += min(written, bySecond[growthSeconds-steadySeconds])
	}
	return bytes * int64(7*calendar.Day/(growthSeconds*time.Second))
}
