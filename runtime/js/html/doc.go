// Package jshtml has HTMLRewriter. Go splits the text into tokens, and the guest matches selectors
// against the open elements. As at Cloudflare, no tree is built, no end tag is implied, and what no
// handler changes keeps its bytes.
package jshtml
