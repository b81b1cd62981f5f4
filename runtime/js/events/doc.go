// Package events has the events of the DOM standard for scripts, and what is built on them: abort
// signals, message channels, and the global object with navigator, performance and scheduler.
//
// It is all TypeScript. There is no tree of nodes, so an event reaches only its target.
//
//test:later
package events
