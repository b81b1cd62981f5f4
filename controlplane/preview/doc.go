// Package preview decides what a preview of an app is called, and what it may do.
//
// A preview is an app with a record in the metadata. The command line uses [Limits.Adapt] to turn
// the components of production into those of a preview. The leader uses [Limits.Check] on whatever
// would start or change an instance. Both come down to [Limits.Confine].
//
// The functions are pure. Package controlplane clones the data, and removes expired previews.
package preview
