// Package httpclient makes HTTP requests for guests, only to hosts that their grants allow. It is
// in the directory provider/http, but has another name because its users also import net/http.
//
// The client follows redirects itself and checks each host against the grant at that time. It only
// follows http and https. Authorization and cookies aren't sent to another host.
//
// A grant of all hosts or of a wildcard covers only public addresses. Private, link-local and other
// special addresses need a permission that names exactly that host. Addresses of the cluster's
// nodes, including this one, need a permission that also names the port. The dialer checks the
// address after resolution, just before it connects, so a changed DNS answer can't bypass the
// check. Connections are pooled separately for each [capability.Reach], so no grant can use those
// of a wider one.
//
// A process can also have connections of its own, with its settings for TLS. Its requests on them
// are checked and written like all others.
//
// Bodies, headers, redirects and the total time are limited. The time includes reading the response
// body.
//
// The client ignores proxy settings, since a proxy would connect to unchecked addresses. It doesn't
// decompress bodies, so that size limits hold, and has no cookies or cache.
package httpclient
