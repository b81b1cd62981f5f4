// Package streams has the Streams Standard, the streams of text, and those that Workers add.
//
// All of it is TypeScript, which index.ts describes. It needs no function of the node.
//
//test:later
package streams
