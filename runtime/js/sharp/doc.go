// Package sharp replaces the native add-on of the npm package sharp.
//
// The package's own JavaScript runs unchanged. It checks the arguments, and collects them in one
// object of options, which it hands to index.ts. options.ts refuses what this package can't do.
// pipeline.go then takes the steps in sharp's order, and with the arithmetic of its library
// libvips. The real package judges the results: see builder/jsbuild/sharp_all_test.go.
//
// Each format has a file, which reads its header and calls a library for the pixels. Files come
// from strangers, so only decoders in plain Go read them. The encoders have assembly.
//
// A picture has 8 bits for each channel, and is in memory as a whole. All work on pixels runs
// beside the guest, in a [native.Worker], and counts its memory before it allocates.
package sharp
