//go:build all

//test:norace

package runtime

import (
	"context"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/guest"
	"github.com/wasmatrix/wasmatrix/store/blob/links"
)

func TestRustUsesBlobs(t *testing.T) {
	//nolint:dupword // this is output
	const want = `absent true true
head a 10 text/plain {"owner": "Zoë"} true
range 234
conflicts true true
large 8388608
keys a empty
denied the grant of capability "blob" lacks permission blob:bucket:other
/shop/_blob/new true
`
	e, services := newEngine(t), newEngines()
	spec := Spec{
		Session: services.session(t, "guest", allBlobs), MemoryLimit: 4 * mib,
		Links: links.New(nil, func(context.Context) ([]byte, error) { return []byte("key"), nil }),
	}
	exit, out := run(t, e, compile(t, e, guest.Rust(t, "testdata/blobs/main.rs")), spec)
	if keys := storedBlobs(t, services); exit != (Exit{HasCode: true}) || out != want || keys != "a empty" {
		t.Errorf("%+v, stored %q\n%s", exit, keys, out)
	}
}

func TestComponentsUseBlobs(t *testing.T) {
	const begin = "other=the grant of capability \"blob\" lacks permission blob:bucket:other\nname=guest\n"
	//nolint:dupword // this is output
	const want = begin + `range=234
late=values without a name can have 8 MiB: call write-data before you write the body
large=12288000,12288000,12288000
dropped=0,0
a c large end
c end
end
`
	e, services := newEngine(t), newEngines()
	m := compile(t, e, guest.ComponentC(t, "testdata/components/blobs.c"))
	spec := Spec{Session: services.session(t, "guest", allBlobs), MemoryLimit: 4 * mib}
	if exit, out := run(t, e, m, spec); exit != (Exit{HasCode: true}) || out != want {
		t.Errorf("%+v\n%s", exit, out)
	}
	spec.Session = services.session(t, "guest", "blob=blob:read")
	if _, out := run(t, e, m, spec); out != begin+"error=the grant of capability \"blob\" lacks permission blob:write\n" {
		t.Errorf("with a grant for reading:\n%s", out)
	}
}
