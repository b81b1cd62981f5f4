package wasmhttp

import "net/http"

// Bucket is a wasmatrix.Bucket.
type Bucket interface {
	Reference(key string) (string, error)
}

// ServeBlob answers a request with a blob. The node sends it after the handler has returned, with
// ranges and conditional requests, or status 404 if it doesn't exist. Set other headers, such as
// Cache-Control, before the call. What the handler writes afterwards is discarded.
//
// ServeBlob returns an error, and leaves the response unchanged, if the key is invalid or the
// instance may not read the bucket.
func ServeBlob(w http.ResponseWriter, b Bucket, key string) error {
	reference, err := b.Reference(key)
	if err != nil {
		return err //nolint:wrapcheck // it is the whole reason
	}
	w.Header().Set("Wasmatrix-Blob", reference)
	if w.Header()["Content-Type"] == nil {
		w.Header()["Content-Type"] = nil // nobody must guess it from a discarded body
	}
	w.WriteHeader(http.StatusOK)
	return nil
}
