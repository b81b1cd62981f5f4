// Package events reads the events of a cluster, for `wasmatrix events`, `top` and other commands.
//
// A new stream repeats earlier events. [Show] and [Each] drop these, so each event appears once
// through reconnects and changes of leader. [Watch] reads a single stream. Package view formats
// events.
package events
