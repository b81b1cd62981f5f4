package logbook

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// readAtOnce is how many segments a search reads in parallel.
const readAtOnce = 2

// Search returns what this node has for a request, including all that was added before the call.
func (b *Book) Search(ctx context.Context, req *pb.SearchLogsRequest) (*pb.SearchLogsResponse, error) {
	if err := Validate(req); err != nil {
		return nil, err
	}
	select {
	case b.readers <- struct{}{}:
		defer func() { <-b.readers }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	s := &search{filter: newFilter(req, b.cfg.Keep)}
	var apps []*app
	if a, ok := b.apps.Load(dirOf(req.GetApp())); ok {
		apps = []*app{a.(*app)}
	}
	kinds := []trackKind{notable, routine}
	switch s.found = (&records{req: req, filter: s.filter}); {
	case req.GetPeriod() != nil:
		if s.found, kinds = newPeriods(req), []trackKind{samples}; req.GetApp() == "" {
			apps = b.allApps()
		}
	case req.GetGroups():
		s.found, kinds = &groups{filter: s.filter, all: map[string]*group{}}, kinds[:1]
	case s.filter.onlyNotable():
		kinds = kinds[:1]
	}
	for _, a := range apps {
		if err := s.scan(ctx, b.view(a, kinds)); err != nil {
			return nil, err
		}
	}
	return Merge(req, s.found.result()), nil
}

// Validate returns an error if no node could answer a request.
func Validate(req *pb.SearchLogsRequest) error {
	if err := fact.ValidateAppName(req.GetApp()); err != nil && req.GetApp() != "" {
		return rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	if p := req.GetPeriod(); p != nil && p.AsDuration() < sampleLength {
		return rpc.Errorf(rpc.InvalidRequest, "period %s: want at least %s", p.AsDuration(), sampleLength)
	}
	return nil
}

// view is some tracks at one moment.
type view struct {
	segments []segment
	unstored []byte // batches
}

func (b *Book) view(a *app, kinds []trackKind) (v view) {
	b.files.Lock()
	defer b.files.Unlock()
	b.flushLocked(a, false)
	for _, kind := range kinds {
		t := &a.tracks[kind]
		v.segments, v.unstored = slices.Concat(v.segments, t.sealed, t.open), t.gaps().append(v.unstored)
		if kind == samples {
			a.mu.Lock()
			v.unstored = a.sample.batch().append(v.unstored)
			a.mu.Unlock()
		}
	}
	return v
}

// collector builds one form of answer. It may raise the time of its filter when it has enough.
type collector interface {
	add(*pb.LogSource, stored)
	// settle is called before the memory of the added entries is reused.
	settle()
	result() *pb.SearchLogsResponse
}

type search struct {
	filter *filter
	found  collector
}

// scan reads the segments that may have something, the newest first. Most of the time goes into
// unpacking and sifting them, so that is done for a few at once.
func (s *search) scan(ctx context.Context, v view) error {
	s.take(s.filter.sift(&buffers{}, v.unstored, true))
	slices.SortFunc(v.segments, func(x, y segment) int { return cmp.Compare(y.to, x.to) })
	var with [readAtOnce]*buffers
	for n := range with {
		with[n] = spareBuffers.Get().(*buffers)
		defer spareBuffers.Put(with[n])
	}
	for some := range slices.Chunk(v.segments, readAtOnce) {
		var reading sync.WaitGroup
		var found [readAtOnce][]sourced
		for n, one := range some {
			if one.to >= s.filter.since && one.from < s.filter.until && ctx.Err() == nil {
				reading.Go(func() {
					found[n] = s.filter.sift(with[n], s.read(with[n], one), filepath.Base(one.dir) == trackNames[notable])
				})
			}
		}
		reading.Wait()
		s.take(slices.Concat(found[:]...))
	}
	return ctx.Err()
}

// read returns the batches of a segment, which may have been sealed or deleted since the view.
func (s *search) read(with *buffers, one segment) []byte {
	content, err := one.read(with, s.filter.GetRequestId())
	if errors.Is(err, fs.ErrNotExist) && one.isOpen() {
		files, _ := os.ReadDir(one.dir) // the first error stands
		for _, file := range files {
			if now, ok := segmentNamed(one.dir, file.Name()); ok && now.number == one.number && !now.isOpen() {
				if info, err := file.Info(); err == nil {
					now.size = info.Size()
					return s.read(with, now)
				}
			}
		}
	}
	if err != nil {
		return one.damage(time.Unix(0, min(one.to, time.Now().UnixNano(), s.filter.until-1)), err)
	}
	return content
}

func (s *search) take(all []sourced) {
	for _, e := range all {
		s.found.add(e.source, e.stored)
	}
	s.found.settle()
}
