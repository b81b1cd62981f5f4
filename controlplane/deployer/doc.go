// Package deployer carries out updates and releases, for one term of a leader.
//
// Both are a [Rollout], with a [Goal] for each name whose instances change. The deployer starts and
// stops instances until all goals are reached. If one fails or stalls, it undoes the rollout, by
// reaching the goals of what ran before. Each state is stored before the deployer acts on it, so
// the next leader can continue at any point.
//
// The package doesn't know how a rollout is stored, or how an instance starts. Package rollout
// decides what comes next.
package deployer
