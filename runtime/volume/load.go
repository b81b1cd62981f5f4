package volume

import (
	"cmp"
	"context"
	"sync"

	"github.com/wasmatrix/wasmatrix/runtime/files"
)

const (
	// mostWaiting limits the waits for chunks. Further reads load their chunks themselves.
	mostWaiting = 1024
	// mostAhead is how many bytes are loaded for one read. More could push its start out of the cache.
	mostAhead = cleanBytes / 2
)

// loads has the chunks that readers wait for while their guest goes on.
type loads struct {
	queue chan *loading
	// current lacks those that the guest has loaded or cut off since. What they bring may be outdated.
	current map[place]*loading
	waiting int
}

type place struct {
	file *file
	at   int64
}

type loading struct {
	place

	readers []func(error) // are called with the volume's lock
}

// Load implements [files.Volume].
func (v *Volume) Load(number uint64, at, size int64, done func(error)) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	f, missing := v.files[number], 0
	var failure error
	to := min(at+min(size, mostAhead), f.valid, f.size)
	for at -= at % chunkSize; at < to && v.loads.waiting < mostWaiting && len(v.cfg.Loaders) > 0; at += chunkSize {
		if f.chunks[at] != nil {
			continue
		}
		l := v.loads.current[place{f, at}]
		if l == nil {
			l = &loading{place: place{f, at}}
			v.loads.current[l.place] = l
			v.loads.queue <- l // it has room for mostWaiting
		}
		missing, v.loads.waiting = missing+1, v.loads.waiting+1
		l.readers = append(l.readers, func(err error) {
			if failure, missing = cmp.Or(failure, err), missing-1; missing == 0 {
				done(failure)
			}
		})
	}
	return missing > 0
}

// RunLoaders does the work of [Volume.Load] until ctx ends.
func (v *Volume) RunLoaders(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	for _, run := range v.cfg.Loaders {
		all.Go(func() {
			for {
				select {
				case l := <-v.loads.queue:
					v.bring(ctx, run, l)
				case <-ctx.Done():
					return
				}
			}
		})
	}
}

// bring loads a chunk into the cache, and tells its readers.
func (v *Volume) bring(ctx context.Context, run Run, l *loading) {
	v.forLoads.Add(chunkSize)
	defer v.forLoads.Give(chunkSize)
	data, err := v.load(ctx, run, l.file, l.at)
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.loads.current[l.place] == l && ctx.Err() == nil && v.life.Err() == nil {
		delete(v.loads.current, l.place)
		err = v.addLocked(&chunk{file: l.file, at: l.at, data: data}, err)
	} else {
		err = nil // the readers find the current content by themselves
	}
	v.loads.waiting -= len(l.readers)
	for _, done := range l.readers {
		done(err)
	}
}

// addLocked puts a new chunk into the cache, unless loading it has failed.
func (v *Volume) addLocked(c *chunk, failure error) error {
	if failure != nil {
		v.cfg.Explain("can't read a file of the volume: %s", failure)
		return files.ErrIO
	}
	if c.file.chunks == nil {
		c.file.chunks = map[int64]*chunk{}
	}
	c.data = c.data[:min(int64(len(c.data)), max(0, c.file.size-c.at))] // the last page may have room for appends
	c.had, c.base = len(c.data), len(c.data)
	c.file.chunks[c.at] = c
	v.cache.file(c)
	return nil
}
