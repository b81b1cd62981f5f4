package problem

import (
	"slices"
	"time"
)

// Kinds of problems.
const (
	Quorum      = "quorum"
	Link        = "link"
	Clock       = "clock"
	Node        = "node"
	Version     = "version"
	Cluster     = "cluster"
	Copy        = "copy"
	Disk        = "disk"
	Quota       = "quota"
	Backup      = "backup"
	Certificate = "certificate"
	DNS         = "dns"
	Provider    = "provider"
	App         = "app"
	Route       = "route"
	Instance    = "instance"
	Job         = "job"
	Schedule    = "schedule"
	Alarm       = "alarm"
	History     = "history"
	Alert       = "alert"
	Unchecked   = "unchecked"
)

// Kind describes a kind of problems.
type Kind struct {
	Name string
	// Levels are those that it can have beside [Note].
	Levels []string
	// After is how long such a problem must last until people are told. Some are a normal part of
	// deploys and restarts.
	After time.Duration
}

var onlyCritical, onlyWarning, bothLevels = []string{Critical}, []string{Warning}, []string{Critical, Warning}

// secondCheck lets a problem last until the next check, which comes after five seconds.
const secondCheck = 2500 * time.Millisecond

// Kinds has all kinds, the more fundamental ones first. A test compares it with
// docs/reference/built-in-alerts.md.
var Kinds = []Kind{
	{Quorum, onlyCritical, secondCheck},
	{Link, bothLevels, 15 * time.Second},
	{Node, bothLevels, 15 * time.Second},
	{Clock, onlyWarning, time.Minute},
	{Version, onlyWarning, time.Hour},
	{Cluster, bothLevels, time.Minute},
	{Copy, onlyWarning, time.Minute},
	{Disk, bothLevels, secondCheck},
	{Quota, onlyWarning, secondCheck},
	{Backup, onlyWarning, 15 * time.Second},
	{History, onlyWarning, time.Minute},
	{DNS, onlyWarning, time.Minute},
	{Certificate, bothLevels, time.Minute},
	{Provider, onlyCritical, time.Minute},
	{App, bothLevels, time.Minute},
	{Route, onlyWarning, 15 * time.Second},
	{Instance, bothLevels, time.Minute},
	{Job, onlyWarning, 0},
	{Schedule, onlyWarning, 0},
	{Alarm, onlyWarning, 0},
	{Alert, onlyWarning, time.Minute},
	{Unchecked, onlyWarning, time.Minute},
}

// Rank returns the index of a kind in [Kinds], or -1 for one of a later version.
func Rank(kind string) int {
	return slices.IndexFunc(Kinds, func(k Kind) bool { return k.Name == kind })
}

// ToldAfter returns how long a problem of a kind must last until people are told.
func ToldAfter(kind string) time.Duration {
	if n := Rank(kind); n >= 0 {
		return Kinds[n].After
	}
	return time.Minute
}
