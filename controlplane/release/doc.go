// Package release decides what a deploy changes, and which releases of an app are kept.
//
// A release is compared with the instances that run, not with the release before it, so a deploy
// also reverts changes that were made by hand. It records what ran before, so that any leader can
// undo it. Both directions are goals for package rollout, one for each component that changes.
//
// The functions are pure. The leader stores releases, and package deployer carries them out.
package release
