// Package launch starts and replaces instances, for `wasmatrix run`, `update`, `rollback` and
// `dev`.
//
// [Run] and [Update] upload what a request needs, show the progress, and report the result. A
// repeated call has the same ids, so nothing starts twice. --timeout limits only the time without
// progress, because a node may take minutes to compile a module.
//
// The cluster chooses the nodes, and undoes a failed update. Package deploy starts whole apps.
package launch
