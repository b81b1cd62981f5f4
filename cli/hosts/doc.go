// Package hosts sets up, upgrades and removes the nodes of a cluster over SSH. It does what an
// operator would do by hand, with the same install script, unit and configuration file.
//
// All commands begin with a survey of the hosts, and keep no record of their progress. So they can
// be repeated after an interruption, also from another machine. The login only remembers how ssh
// reaches each host.
//
// The cluster is asked through each host's own binary and socket, which needs no token and works
// with every version.
package hosts
