// Package statuspage opens the status page of a node in the user's browser, for `wasmatrix ui` and
// `dev`.
//
// It serves a proxy on 127.0.0.1 that adds a token to each request, so the browser needs neither
// the token nor the cluster's certificate. Package web serves the page itself.
package statuspage
