// Package rollout decides how an update or a release replaces the instances with a name.
//
// Its functions are pure: from an update and the records of the instances, they derive what to
// start and what to stop next. The ids of new instances follow from those of the update and of the
// old instances. So a new leader continues where the last one ended, and nothing starts twice.
//
// A release has a [Goal] with all settings for each name ([Reach]). An update has none: it changes
// some settings, and each instance keeps its others ([Next], [Undo]). [Progress] puts the steps of
// both in order.
//
// The package doesn't decide when an old instance can be stopped: that follows from the records
// alone, also for instances that were replaced by hand (controlplane/ledger/update.go).
package rollout
