// Package static answers HTTP requests with the files of a packed directory.
//
// The files never change, so hashes and compressed copies are computed once, at the first request
// that needs them. An ETag depends only on the content: it is the same on all nodes, and stays
// valid across updates that don't change the file.
//
// The files _redirects and _headers hold rules in the formats of Netlify and Cloudflare Pages. A
// site ignores the lines that it can't follow, and [Site.Unsupported] lists them. The command
// line refuses such a site.
//
// The assets of a Workers app bring their own rules for paths, in [RoutingFile]. [Site.Takes] then
// decides whether the assets or the app's guest answer a request.
//
// The package doesn't list directories, and never touches other files of the host.
package static
