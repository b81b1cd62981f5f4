// Package agent carries out `wasmatrix agent`: it reads the settings of a node, and runs the node.
//
// [Flags] is the only definition of the settings. The command line overrides the environment, which
// overrides the configuration file. The package also checks the settings for --check-config,
// reloads them at SIGHUP, and reports to systemd.
//
// Package node assembles the node. The part of a node that runs instances is the top-level package
// agent, not this one.
package agent
