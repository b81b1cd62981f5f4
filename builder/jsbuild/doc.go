// Package jsbuild bundles JavaScript or TypeScript into a script, with the esbuild in this binary.
//
// It finds packages and reads files as wrangler does, so that apps for Cloudflare Workers build
// unchanged. The same files always give the same script, wherever the project is. Whatever a node
// would lack, such as a module of Node.js, is reported here and not in a request.
//
// The package doesn't check types, install packages or run anything. docs/reference/javascript.md
// describes the result for users.
package jsbuild
