// Package deploy contains files for deploying nodes, such as a systemd unit and an Ansible role,
// and their tests. The binary contains the unit, which `wasmatrix cluster up` installs.
//
// Where possible, the tests validate a file with the program that reads it, such as
// systemd-analyze, promtool or shellcheck. If that program is missing, they are skipped. They also
// check that all flags and environment variables in these files exist.
//
// Tests with running clusters are in package e2e.
package deploy
