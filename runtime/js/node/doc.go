// Package node implements the Node.js modules that need no files or network, such as node:buffer,
// node:crypto and node:stream. The modules are written in TypeScript. [Functions] has the native
// helpers for Buffer and for Punycode.
//
// index.ts registers the common modules, and ../extended.ts registers those that most scripts don't
// need. A module is evaluated only if an app uses it. Package script lists the exports for the
// bundler. lacking.ts has stubs for unsupported modules, such as node:child_process.
//
// Other Node.js modules are in the sibling directories compression, fs, net, nodehttp, sqlite and
// vm. Package names adds the exports that only a process has.
//
//test:later
package node
