package agent

import (
	"net/http"

	"github.com/wasmatrix/wasmatrix/agent/modulestore"
	"github.com/wasmatrix/wasmatrix/agent/static"
	"github.com/wasmatrix/wasmatrix/rpc"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
)

// An instance with static files has no guest. Its packed directory takes the place of the module,
// so it is stored, copied and fetched like one.

// openSite returns the site of an instance with static files.
func (i *instance) openSite() (*static.Site, error) {
	site, err := static.New(i.images[0].Image, i.rec.Load().GetSpec().GetStaticFallback())
	if err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	return site, nil
}

// serveFile answers a request with a static file.
func (hs *handlers) serveFile(i *instance, r *requests, w http.ResponseWriter, request *http.Request) error {
	x := r.begin(w, request)
	if x == nil {
		return hs.noRequests(i)
	}
	defer r.end(x)
	if err := r.site.Serve(w, request); err != nil {
		i.out.remark("%s: %s", x, err)
		return rpc.Errorf(rpc.Internal, "%w", err)
	}
	return nil
}

// isPacked reports whether the store has a packed directory with this hash.
func (ms *modules) isPacked(hash modulestore.Hash) bool {
	what, err := ms.describeOne(hash)
	return err == nil && what.Kind == wasm.KindFiles
}
