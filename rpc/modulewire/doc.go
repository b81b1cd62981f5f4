// Package modulewire sends modules in chunks, for the command line and for nodes.
//
// Each chunk is compressed by itself. So a transfer can resume at any offset, and the receiver's
// memory is bounded. A sender compresses only if the receiver has said that it accepts that.
//
// The package neither stores nor verifies modules.
package modulewire
