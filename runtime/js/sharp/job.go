package sharp

import (
	"bytes"
	"context"
	"image"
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

// fewPixels is how many pixels the slowest codec does in about 30 ms.
const fewPixels = 50_000

// unbroken runs a library's function that can't yield. If it is brief, it keeps the job's turn, and
// so needn't wait for the large pictures of other apps.
func (j *job) unbroken(isBrief bool, work func(pause func() error)) {
	if isBrief {
		work(func() error { return nil })
	} else {
		check(j.worker.Unbroken(func(ctx context.Context) { work(ctx.Err) }))
	}
	j.yield()
}

type decoder = func(io.Reader) (image.Image, error)

// decodeUnbroken runs a decoder that computes long between two reads.
func (j *job) decodeUnbroken(isBrief bool, decode decoder, content []byte) (m image.Image, err error) {
	j.unbroken(isBrief, func(pause func() error) { m, err = decode(&pausing{content, pause}) })
	return m, err
}

// encodeUnbroken returns the output of an encoder that can't yield.
func (j *job) encodeUnbroken(isBrief bool, encode func(io.Writer) error) []byte {
	var out bytes.Buffer
	j.unbroken(isBrief, func(func() error) { check(encode(&out)) })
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
