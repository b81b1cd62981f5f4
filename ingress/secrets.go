package ingress

import (
	"cmp"
	"net/http"
	"strings"
)

// A URL may contain a secret, as those of webhooks do. The node that receives a request logs it,
// but only the node of an instance has the values. So that node says what logs may show.

// shownHeader asks another node for that, and has its answer: the path with the query, or asItIs.
const shownHeader, asItIs = "Wasmatrix-Shown", "-"

// awaitsShown reports whether no node has looked for secrets in the request's URL yet. After a
// redirect, nodes get another URL.
func (w *response) awaitsShown() bool { return w.hides && w.shown == "" && w.redirects == 0 }

// hideSecrets hides the secrets of an instance of this node in the request's URL.
func (w *response) hideSecrets(instanceID string) {
	uri := w.request.URL.RequestURI()
	if w.shown == "" || w.shown == asItIs {
		w.shown = uri
	}
	w.shown = w.server.cfg.HideSecrets(instanceID, w.shown)
	if w.shown == uri {
		w.shown = asItIs
	}
}

// takeShown removes another node's answer from the header of its response.
func (w *response) takeShown(h http.Header) {
	if w.awaitsShown() {
		w.shown = h.Get(shownHeader)
	}
	delete(h, shownHeader)
}

// settleShown decides what logs show of a request that has ended. If no node could look for
// secrets, that is only the path of the route.
func (w *response) settleShown(to *route) {
	if !w.hides {
		return
	}
	for _, t := range to.targets {
		if w.shown == "" && t.nodeID == w.server.cfg.NodeID {
			w.hideSecrets(t.instanceID)
		}
	}
	switch {
	case w.shown == asItIs:
		w.shown = ""
	case w.request.URL.Path == to.prefix:
		w.shown = cmp.Or(w.shown, to.prefix)
	default:
		w.shown = cmp.Or(w.shown, strings.TrimSuffix(to.prefix, "/")+"/[hidden]")
	}
}

// shownPath returns the request's path for logs.
func (w *response) shownPath() string {
	path, _, _ := strings.Cut(cmp.Or(w.shown, w.request.URL.EscapedPath()), "?")
	return clip(path)
}
