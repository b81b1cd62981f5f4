// Package zone reads and changes DNS zones at Cloudflare, or at a server that takes updates by
// RFC 2136. It stays within the service's limits. It doesn't retry, and it decides nothing.
package zone
