// Package apps changes apps: their releases, trials, restores, previews and secrets. It also
// carries out the updates of instances by name.
//
// [Services] holds the gRPC services, which check a request and store it in the metadata. The
// [Lead] of each term carries out what is stored, so the next leader can continue. The [Index]
// answers questions about apps from the metadata.
//
// The rules are in the packages release, rollout, preview and renewal, and the loops in deployer
// and restorer. Package instances sends the starts and stops.
//
//test:core
package apps
