package logbook

import (
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/fact/vitals"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// sampleLength is the time whose requests a node counts together.
const sampleLength = time.Minute

// sample counts requests, also those whose entries are dropped. It is stored as an entry: the text
// has the buckets of the latency, and the number is that of the errors.
type sample struct {
	from    time.Time // zero if it is empty
	errors  uint64
	latency [vitals.Buckets]uint64
	release uint32
}

func (s *sample) add(e *Entry, release uint32) {
	if s.from.IsZero() {
		s.from = e.Time.Truncate(sampleLength)
	}
	if s.release = max(s.release, release); e.Level == Error {
		s.errors++
	}
	s.latency[vitals.BucketOf(e.Took)]++
}

func (s *sample) batch() batch {
	if s.from.IsZero() {
		return batch{}
	}
	e := Entry{Time: s.from, Seq: s.errors}
	for _, count := range s.latency {
		e.Text = binary.AppendUvarint(e.Text, count)
	}
	return batch{&pb.LogSource{Release: s.release}, e.append(nil, nil)}
}

// takeSample returns the app's sample if its minute is over, or if it is the last.
func (a *app) takeSample(last bool) (taken []batch) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if from := a.sample.from; !from.IsZero() && (last || time.Since(from).Abs() >= sampleLength) {
		taken, a.sample = []batch{a.sample.batch()}, sample{}
	}
	return taken
}

// periods adds up the samples of each period.
type periods struct {
	length int64
	all    map[int64]*pb.RequestSample
}

func newPeriods(req *pb.SearchLogsRequest) *periods {
	return &periods{int64(req.GetPeriod().AsDuration()), map[int64]*pb.RequestSample{}}
}

func (p *periods) add(source *pb.LogSource, e stored) {
	if e.kind() == Gap {
		return
	}
	from := e.time() - e.time()%p.length
	sum := p.all[from]
	if sum == nil {
		sum = &pb.RequestSample{From: timestamppb.New(time.Unix(0, from)), Latency: make([]uint64, vitals.Buckets)}
		p.all[from] = sum
	}
	_, rest, _, _ := e.fields()
	for n := range sum.GetLatency() {
		count, size := binary.Uvarint(rest)
		sum.Latency[n], rest = sum.GetLatency()[n]+count, rest[max(size, 0):]
	}
	_, errors, _ := e.numbers()
	sum.Errors, sum.Release = sum.GetErrors()+errors, max(sum.GetRelease(), source.GetRelease())
}

func (*periods) settle() {}

func (p *periods) result() *pb.SearchLogsResponse {
	return &pb.SearchLogsResponse{Samples: slices.Collect(maps.Values(p.all))}
}

func mergeSamples(all []*pb.RequestSample) (merged []*pb.RequestSample) {
	slices.SortFunc(all, func(x, y *pb.RequestSample) int { return compareTimes(x.GetFrom(), y.GetFrom()) })
	var sum *pb.RequestSample
	for _, s := range all {
		if sum == nil || compareTimes(sum.GetFrom(), s.GetFrom()) != 0 {
			sum, merged = s, append(merged, s)
			continue
		}
		sum.Errors, sum.Release = sum.GetErrors()+s.GetErrors(), max(sum.GetRelease(), s.GetRelease())
		for n := range min(len(sum.GetLatency()), len(s.GetLatency())) {
			sum.Latency[n] += s.GetLatency()[n]
		}
	}
	return merged
}
