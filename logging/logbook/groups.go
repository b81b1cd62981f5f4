package logbook

import (
	"crypto/sha256"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/internal/errtext"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// mostGroups limits the groups of an answer. A node stops counting older errors when it has ten
	// times as many, or has counted mostCounted.
	mostGroups, mostCounted = 200, 200_000
	// longestShape is how much of two errors must be equal, in bytes.
	longestShape = 500
)

// groups counts equal errors.
type groups struct {
	filter  *filter
	all     map[string]*group // by shape
	shape   []byte
	counted int
}

type group struct {
	count   uint64
	first   int64
	release uint32 // of the first
	latest  sourced
}

// shapeOf appends what equal errors have in common: the words of their messages without digits.
func shapeOf(shape []byte, e stored) []byte {
	_, text, _, _ := e.fields()
	shape = append(shape, e[8:fixedSize]...)
	for _, rest := range [...][]byte{errtext.Uncolored([]byte(e.detail().GetError())), errtext.Summary(text)} {
		for len(rest) > 0 && len(shape) < longestShape {
			size := wordLength(rest)
			for 0 < size && size < len(rest) && rest[size] == '-' { // a part of a UUID may lack digits
				size += 1 + wordLength(rest[size+1:])
			}
			word := rest[:max(1, size)]
			if rest = rest[len(word):]; !slices.ContainsFunc(word, func(c byte) bool { return c-'0' < 10 || c == '.' }) {
				shape = append(shape, word...)
			}
		}
	}
	return shape
}

func groupID(shape []byte) string { return fmt.Sprintf("%.6x", sha256.Sum256(shape)) }

func (gs *groups) add(source *pb.LogSource, e stored) {
	// Indented lines and closing brackets continue an error. Earlier versions have not marked them.
	if _, text, _, _ := e.fields(); e.kind() == Gap || len(text) == 0 || strings.IndexByte(" \t}]", text[0]) >= 0 {
		return
	}
	gs.shape = shapeOf(gs.shape[:0], e)
	g := gs.all[string(gs.shape)]
	if g == nil {
		g = &group{first: math.MaxInt64}
		gs.all[string(gs.shape)] = g
	}
	if e.time() < g.first {
		g.first, g.release = e.time(), source.GetRelease()
	}
	if g.count == 0 || e.time() > g.latest.time() {
		g.latest = sourced{append(g.latest.stored[:0], e...), source}
	}
	g.count++
	gs.counted++
}

func (gs *groups) full() bool { return gs.counted > mostCounted || len(gs.all) > 10*mostGroups }

func (gs *groups) settle() {
	if gs.full() {
		gs.filter.since = math.MaxInt64
	}
}

func (gs *groups) result() *pb.SearchLogsResponse {
	found := &pb.SearchLogsResponse{More: gs.full()}
	for shape, g := range gs.all {
		found.Groups = append(found.Groups, &pb.ErrorGroup{
			Id: groupID([]byte(shape)), Count: g.count, FirstAt: timestamppb.New(time.Unix(0, g.first)), FirstRelease: g.release,
			Latest: g.latest.record(g.latest.source),
		})
	}
	return found
}

func mergeGroups(all []*pb.ErrorGroup) (merged []*pb.ErrorGroup) {
	slices.SortFunc(all, func(x, y *pb.ErrorGroup) int { return compareTimes(y.GetLatest().GetTime(), x.GetLatest().GetTime()) })
	byID := map[string]*pb.ErrorGroup{}
	for _, g := range all {
		known := byID[g.GetId()]
		if known == nil {
			byID[g.GetId()], merged = g, append(merged, g)
		} else if known.Count += g.GetCount(); compareTimes(g.GetFirstAt(), known.GetFirstAt()) < 0 {
			known.FirstAt, known.FirstRelease = g.GetFirstAt(), g.GetFirstRelease()
		}
	}
	return merged
}
