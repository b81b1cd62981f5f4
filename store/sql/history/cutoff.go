package history

import (
	"slices"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Apps reports whether a reader needs all changes of an app.
type Apps func(app string) bool

// AllApps needs each app.
func AllApps(string) bool { return true }

// Only needs some apps, or none.
func Only(apps ...string) Apps { return func(app string) bool { return slices.Contains(apps, app) } }

// cutoffs holds, by app, the last record that thinning has removed.
type cutoffs map[string]*pb.HistoryCutoff

func cutoffsOf(segments []*pb.HistorySegment) cutoffs {
	all := cutoffs{}
	for _, s := range segments {
		all.addAll(s.GetCutoffs())
	}
	return all
}

func (all cutoffs) addAll(more cutoffs) {
	for app, c := range more {
		all.add(app, c)
	}
}

func (all cutoffs) add(app string, c *pb.HistoryCutoff) {
	earlier := all[app]
	if c.GetIndex() < earlier.GetIndex() {
		earlier, c = c, earlier
	}
	if back := time.Duration(earlier.GetTime() - c.GetTime()); back > 0 && back <= mostOvertaken {
		c = &pb.HistoryCutoff{Index: c.GetIndex(), Time: earlier.GetTime(), Preview: c.GetPreview()}
	}
	all[app] = c
}

// last returns the last cutoff of some apps, or nil.
func (all cutoffs) last(of Apps) (last *pb.HistoryCutoff) {
	for app, c := range all {
		if of(app) && c.GetIndex() > last.GetIndex() {
			last = c
		}
	}
	return last
}

func (all cutoffs) lastOfProduction() *pb.HistoryCutoff {
	return all.last(func(app string) bool { return !all[app].GetPreview() })
}
