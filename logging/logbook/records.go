package logbook

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Limits of an answer.
const (
	defaultRecords = 10_000
	mostAnswered   = 16 << 20 // bytes
)

// records collects the newest records.
type records struct {
	req    *pb.SearchLogsRequest
	filter *filter
	added  []sourced
	found  *pb.SearchLogsResponse
}

type sourced struct {
	stored
	source *pb.LogSource
}

func limitOf(req *pb.SearchLogsRequest) int { return int(cmp.Or(req.GetLimit(), defaultRecords)) }

func (r *records) add(source *pb.LogSource, e stored) { r.added = append(r.added, sourced{e, source}) }

func (r *records) settle() {
	if len(r.added) == 0 {
		return
	}
	slices.SortFunc(r.added, func(x, y sourced) int { return cmp.Compare(x.time(), y.time()) })
	some := &pb.SearchLogsResponse{More: len(r.added) > limitOf(r.req)}
	for _, e := range r.added[max(0, len(r.added)-limitOf(r.req)):] {
		some.Records = append(some.Records, e.record(e.source))
	}
	if r.found, r.added = Merge(r.req, some, r.found), r.added[:0]; r.found.GetMore() {
		r.filter.since = r.found.GetRecords()[0].GetTime().AsTime().UnixNano()
	}
}

func (r *records) result() *pb.SearchLogsResponse { return r.found }

// Merge combines answers to a request into one. It may change them.
func Merge(req *pb.SearchLogsRequest, answers ...*pb.SearchLogsResponse) *pb.SearchLogsResponse {
	all := &pb.SearchLogsResponse{}
	for _, a := range answers {
		all.Records, all.More = append(all.Records, a.GetRecords()...), all.GetMore() || a.GetMore()
		all.Groups, all.Samples = append(all.Groups, a.GetGroups()...), append(all.Samples, a.GetSamples()...)
	}
	slices.SortStableFunc(all.GetRecords(), func(x, y *pb.LogRecord) int {
		return cmp.Or(compareTimes(x.GetTime(), y.GetTime()), cmp.Compare(x.GetSeq(), y.GetSeq()))
	})
	first := len(all.GetRecords())
	for size := 0; first > 0 && len(all.GetRecords())-first < limitOf(req) && size < mostAnswered; first-- {
		size += proto.Size(all.GetRecords()[first-1])
	}
	all.Records, all.Groups, all.Samples = all.GetRecords()[first:], mergeGroups(all.GetGroups()), mergeSamples(all.GetSamples())
	all.More = all.GetMore() || first > 0 || len(all.GetGroups()) > mostGroups
	all.Groups = all.GetGroups()[:min(len(all.GetGroups()), mostGroups)]
	return all
}

func compareTimes(x, y *timestamppb.Timestamp) int {
	return cmp.Or(cmp.Compare(x.GetSeconds(), y.GetSeconds()), cmp.Compare(x.GetNanos(), y.GetNanos()))
}
