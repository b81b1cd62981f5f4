package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"sync"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"
	"golang.org/x/sync/semaphore"

	"github.com/wasmatrix/wasmatrix/backup/store"
)

// Objects are fetched ahead of their use, within these limits. A day has 20,000 small increments.
const (
	aheadObjects = 32
	aheadBytes   = 16 << 20
)

var decompressor = sync.OnceValues(func() (*zstd.Decoder, error) {
	return zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(2*partBytes))
})

// source is where a backup is read from.
type source struct {
	store.Store // the backup's own directory

	id     string
	keys   []age.Identity
	fitted bool // one of the keys is known to fit
}

const useTheKey = "use the one that `wasmatrix backup start` has shown"

// damaged is the error for an object that is missing, or has other bytes than were written.
type damaged struct{ error }

func (d damaged) Unwrap() error { return d.error }

func isDamage(err error) bool {
	_, ok := errors.AsType[damaged](err)
	return ok
}

// get returns the compressed content of an object.
func (s source) get(ctx context.Context, name string) ([]byte, error) {
	sealed, err := s.Get(ctx, name)
	if errors.Is(err, store.ErrMissing) {
		return nil, damaged{fmt.Errorf("%s is missing", name)}
	} else if err != nil {
		return nil, err
	}
	plain := bytes.NewBuffer(sealed[:0]) // it only overwrites what age has read into its own buffer
	r, err := age.Decrypt(bytes.NewReader(sealed), s.keys...)
	if _, other := errors.AsType[*age.NoIdentityMatchError](err); other && !s.fitted {
		return nil, errors.New("the key doesn't fit; " + useTheKey)
	}
	if err == nil {
		_, err = plain.ReadFrom(r)
	}
	if err != nil {
		return nil, damaged{fmt.Errorf("%s is damaged or cut off", name)} // the library's error may quote any bytes
	}
	content, ok := bytes.CutPrefix(plain.Bytes(), []byte(label(s.id, name)))
	if !ok {
		return nil, damaged{fmt.Errorf("%s was written under another name, or for another backup", name)}
	}
	return content, nil
}

// download reads several streams, one after the other.
type download struct {
	coming chan *fetched
	room   *semaphore.Weighted
	stop   func()

	parts        int // that are left of the current stream
	buffer, rest []byte
}

// fetched is an object on its way.
type fetched struct {
	weight  int64
	done    chan struct{}
	content []byte
	err     error
}

// download begins to fetch streams. The caller must call stop.
func (s source) download(ctx context.Context, all ...*stream) *download {
	ctx, cancel := context.WithCancel(ctx)
	var work sync.WaitGroup
	d := &download{coming: make(chan *fetched, aheadObjects), room: semaphore.NewWeighted(aheadBytes)}
	d.stop = func() { cancel(); work.Wait() }
	work.Go(func() {
		defer close(d.coming)
		for _, one := range all {
			for _, o := range one.parts {
				f := &fetched{weight: min(o.Size, aheadBytes), done: make(chan struct{})}
				if d.room.Acquire(ctx, f.weight) != nil {
					return
				}
				work.Go(func() { f.content, f.err = s.get(ctx, path.Join(one.dir, o.Name)); close(f.done) })
				select {
				case d.coming <- f:
				case <-ctx.Done():
					return
				}
			}
		}
	})
	return d
}

// next makes Read return the next stream.
func (d *download) next(s *stream) { d.parts = len(s.parts) }

func (d *download) Read(p []byte) (int, error) {
	for len(d.rest) == 0 {
		if d.parts == 0 {
			return 0, io.EOF
		}
		if err := d.fill(); err != nil {
			return 0, err
		}
	}
	n := copy(p, d.rest)
	d.rest = d.rest[n:]
	return n, nil
}

func (d *download) fill() error {
	f, ok := <-d.coming
	if !ok {
		return context.Canceled
	}
	<-f.done
	d.parts--
	d.room.Release(f.weight)
	z, err := decompressor()
	if err = errors.Join(f.err, err); err == nil {
		d.buffer, err = z.DecodeAll(f.content, d.buffer[:0])
		d.rest = d.buffer
	}
	return err
}
