// Package conventions checks the rules that this repository keeps: which package may import which,
// that packages, RPCs and log keys are documented, and which libraries and directories the design
// fixes.
//
// It consists of tests. Each rule states its reason.
//
//test:norace
package conventions
