package sharp

import (
	"bytes"
	"context"
	"io"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// job is one call that works on pixels. Its methods end the work if it may not go on.
type job struct {
	worker  *native.Worker
	began   time.Time
	timeout time.Duration // 0 for none
}

// yield lets others compute. Loops call it about every millisecond.
func (j *job) yield() {
	check(j.worker.Yield())
	if j.timeout > 0 && time.Since(j.began) > j.timeout {
		fail("timeout: the picture is not done after %s", j.timeout)
	}
}

// take counts memory, until the function that it returns is called.
func (j *job) take(bytes int) (give func()) {
	check(j.worker.Take(bytes))
	return func() { j.worker.Give(bytes) }
}

// fewPixels is how many pixels the slowest encoder does in about 30 ms.
const fewPixels = 100_000

// encodeUnbroken runs an encoder that can't yield, and returns its output. Small pictures don't wait
// for the large ones of other apps.
func (j *job) encodeUnbroken(pixels int, encode func(io.Writer) error) []byte {
	var out bytes.Buffer
	var err error
	if pixels <= fewPixels {
		err = encode(&out)
	} else {
		check(j.worker.Unbroken(func(context.Context) { err = encode(&out) }))
	}
	check(err)
	j.yield()
	return out.Bytes()
}

// pausing is a reader that calls a function before each piece. An error of that function ends the
// decoder that reads.
type pausing struct {
	rest  []byte
	pause func() error
}

// Read implements [io.Reader].
func (r *pausing) Read(to []byte) (int, error) {
	const piece = 1024 // it may inflate to 1 MiB
	if len(r.rest) == 0 {
		return 0, io.EOF
	}
	n := copy(to[:min(len(to), piece)], r.rest)
	r.rest = r.rest[n:]
	return n, r.pause()
}

// yielding returns a reader for a decoder that computes little between two reads.
func (j *job) yielding(content []byte) io.Reader {
	return &pausing{content, func() error { j.yield(); return nil }}
}

// output collects what an encoder writes in pieces, and counts its memory.
type output struct {
	job   *job
	bytes []byte
}

// Write implements [io.Writer].
func (o *output) Write(piece []byte) (int, error) {
	if needed := len(o.bytes) + len(piece); needed > cap(o.bytes) {
		o.job.take(2*needed - cap(o.bytes))
		o.bytes = append(make([]byte, 0, 2*needed), o.bytes...)
	}
	o.job.yield()
	o.bytes = append(o.bytes, piece...)
	return len(piece), nil
}
