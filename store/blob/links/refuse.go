package links

import (
	"errors"
	"net/http"

	"github.com/wasmatrix/wasmatrix/capability"
)

// ErrIncomplete means that a response has begun, but lacks a part of the blob. The caller must
// close the connection.
var ErrIncomplete = errors.New("the response is incomplete")

func isDenial(e *capability.Error) bool {
	return e.Status == capability.PermissionDenied || e.Status == capability.UnknownGrant
}

// refuse answers a request whose transfer has failed. It returns the error if the app's owner needs
// to know it. Clients don't get messages that may name nodes and servers.
func refuse(w http.ResponseWriter, e *capability.Error) error {
	clear(w.Header()) // a cache must not keep the error as long as the blob
	w.Header().Set("Cache-Control", "no-store")
	switch e.Status {
	case capability.NotFound:
		http.Error(w, "there is no such blob", http.StatusNotFound)
		return nil
	case capability.Conflict:
		http.Error(w, "the blob exists already, or has another ETag", http.StatusPreconditionFailed)
		return nil
	case capability.InvalidRequest:
		http.Error(w, e.Message, http.StatusBadRequest)
	case capability.PermissionDenied, capability.UnknownGrant:
		http.Error(w, "the app lacks the permission for this URL", http.StatusForbidden)
	case capability.Exhausted:
		http.Error(w, "there is no room for the blob; the app's log says why", http.StatusInsufficientStorage)
	default:
		w.Header().Set("Retry-After", "1")
		http.Error(w, "blobs are not available; try again", http.StatusServiceUnavailable)
	}
	return e
}
