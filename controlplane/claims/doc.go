// Package claims keeps a voter's promises about scheduled runs that must not take place twice.
//
// An instance claims each such run before it starts it. A voter accepts only the first claim for a
// time, and has it on disk before it says so. Two majorities have a voter in common, so only one
// claim can get one. The record of an instance can't give that guarantee: voters have it only in
// memory, and an update replaces it.
//
// The package doesn't call other voters; controlplane/instances/schedule.go does.
package claims
