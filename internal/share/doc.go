// Package share divides what a node has only so many of, such as connections and workers, among
// its apps. An app that is alone can use a whole [Pool], and yet it can't keep other apps out.
//
// The package never takes a place away. It doesn't schedule guests or count memory: packages
// runtime and agent/budget do that.
package share
