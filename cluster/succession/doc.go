// Package succession decides who should lead a Raft group.
//
// A leader describes all voters in a [View]. [View.Heirs] ranks the voters that would lead better:
// by their worst [Flaw], then by their faulty links, then by their distance from a majority. A
// [Pace] keeps the leadership from moving too often. The metadata, the keys and the databases all
// follow these rules.
//
// All functions are pure. The package measures nothing and moves nothing: the owner of a group
// supplies the evidence, and package raftcopy transfers the leadership.
//
//test:core
package succession
