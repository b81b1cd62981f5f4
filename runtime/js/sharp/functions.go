package sharp

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// Functions are declared in index.ts. Each takes [options] as JSON, the contents of the input and
// of the overlays, and each overlay as JSON.
var Functions = native.Functions{
	"sharpMetadata": metadata,
	"sharpPipeline": beside(runPipeline),
	"sharpStats":    beside(stats),
}

// metadata returns the header as JSON, its EXIF, ICC, XMP and IPTC data, and the keyword and the
// text of each comment.
func metadata(c *native.Call) (_ any, err error) {
	defer catch(&err)
	h := readOptions(c, func(content []byte) []byte { return content }).Input.readHeader(c.Yield)
	text, err := json.Marshal(h)
	return append([]any{native.JSON(text), h.exif, h.icc, h.xmp, h.iptc}, h.comments...), err
}

// beside returns a function that works while the script goes on.
func beside(work func(*job, *options) (any, error)) native.Function {
	return func(c *native.Call) (_ any, err error) {
		defer catch(&err)
		o := readOptions(c, bytes.Clone)
		return c.Beside(func(w *native.Worker) (_ any, err error) {
			defer catch(&err)
			return work(&job{worker: w, began: time.Now(), timeout: time.Duration(o.TimeoutSeconds) * time.Second}, o)
		}), nil
	}
}

// mostOverlays limits the arguments of composite.
const mostOverlays = 10_000

func readOptions(c *native.Call, keep func([]byte) []byte) *options {
	if count := len(c.List(2)); count > mostOverlays || len(c.List(1)) != 1+count {
		fail("composite takes up to %d overlays, and each needs a content", mostOverlays)
	}
	o, contents := new(options), c.Chunks(1)
	c.Decode(0, o)
	o.Input.content = keep(contents[0])
	for n, text := range c.Texts(2) {
		c.Yield()
		o.overlays = append(o.overlays, givenOverlay{text, keep(contents[n+1])})
	}
	return o
}

// stop is a panic that ends the work with an error. Each row of each step may be the last one, so
// returned errors would bury the arithmetic.
type stop struct{ err error }

func check(err error) {
	if err != nil {
		panic(stop{err})
	}
}

// fail ends the work. Programs compare some messages with those of sharp, so these begin alike.
func fail(format string, args ...any) { check(fmt.Errorf(format, args...)) }

// refuse ends the work for something that the real package can do.
func refuse(what string) { check(errors.New("wasmatrix's sharp doesn't support " + what)) }

func catch(err *error) {
	switch p := recover().(type) {
	case nil:
	case stop:
		*err = p.err
	default:
		panic(p)
	}
}
