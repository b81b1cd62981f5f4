// Package url has URL, URLSearchParams and URLPattern for scripts.
//
// Go parses and changes URLs as the URL Standard of the WHATWG prescribes, in linear time. A script
// keeps only the resulting text, and cuts the parts from it. URLPattern is all TypeScript, because
// its patterns contain regular expressions of JavaScript. So no object depends on the host's state,
// and those that a script creates while it loads work in all requests.
//
//test:later
package url
