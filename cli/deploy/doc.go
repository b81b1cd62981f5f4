// Package deploy turns an app file into a release, for `wasmatrix deploy`, `app` and `dev`.
//
// The steps are [Open], [Source.Build], [Resolve], [Resolved.Upload], and then [Plan] or [Release].
// The settings of a component are read like the flags of `run`, so both mean the same.
//
// Package appfile parses the file. The leader decides what a release changes, and finishes it even
// if the command is interrupted.
package deploy
