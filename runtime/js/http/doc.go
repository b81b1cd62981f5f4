// Package jshttp is the host's side of fetch, Request, Response and FormData, and of the handler
// that answers requests.
//
// A body that comes from the host stays there, and the script has only its number. If the script
// passes it on without reading it, its bytes never enter the guest. Other parts offer their readers
// with [AddBody], and take the bodies of scripts with [Upload].
//
// As in workerd, a body is decoded if it arrives with the Content-Encoding gzip, and encoded if it
// leaves with that header. Redirects are followed in TypeScript, with one request for each.
//
//test:later
package jshttp
