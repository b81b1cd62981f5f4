// Package builder has no code. Its directories turn a user's source into a module or an app file:
// gobuild for Go, jsbuild for scripts and Node.js projects, and scaffold and dockerfile for init.
//
// They run on the user's machine, and don't talk to a cluster. Package cli/upload sends the
// results.
package builder
