// Package errtext reads errors as programs print them: on several lines, with stacks, causes and
// colors. It knows the formats of JavaScript, Go, Python and Rust.
//
// It doesn't decide whether a line begins an error: package logbook does.
package errtext
