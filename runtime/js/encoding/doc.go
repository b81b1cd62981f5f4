// Package encoding converts between text and bytes for TextEncoder and TextDecoder, as the Encoding
// Standard prescribes.
//
// The tables are those of golang.org/x/text. Where its decoders treat errors differently, this
// package has its own. It keeps no state: the guest remembers the incomplete end of a chunk, so a
// decoder that a script makes while it loads works in all later runs.
//
//test:later
package encoding
