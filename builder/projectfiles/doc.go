// Package projectfiles tells a project's sources from what only lies in its directory. It knows
// which files Git tracks, what .dockerignore leaves out, and which files are env files.
//
// The commands init and deploy must agree on that. The package packs and uploads nothing.
package projectfiles
