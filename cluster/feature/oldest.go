package feature

import (
	"fmt"
	"slices"
	"strings"
)

// DataFormat is the number of the format in which this version stores data. It opens all lower
// ones.
const DataFormat = 8

// Oldest is the oldest version whose nodes can work beside this one. It is the previous release.
const Oldest = "0.7"

// newInOldest is a name that version [Oldest] registers, and no earlier one.
const newInOldest = "scale"

// TooOld reports whether a node that has registered these names is older than [Oldest].
func TooOld(registered []string) bool { return !slices.Contains(registered, newInOldest) }

// Current reports whether a node that has registered these names has all features of this version.
func Current(registered []string) bool {
	return !slices.ContainsFunc(declared, func(name string) bool { return !slices.Contains(registered, name) })
}

// TooOldError is returned when some nodes are older than [Oldest].
type TooOldError struct{ Names []string }

func (e *TooOldError) Error() string {
	who := "node " + e.Names[0] + " runs"
	if len(e.Names) > 1 {
		who = "the nodes " + strings.Join(e.Names, ", ") + " run"
	}
	return fmt.Sprintf("%s a version before %s, which can't work in one cluster with versions after %[2]s: stop all such nodes, "+
		"install the new version, and then start them; `wasmatrix cluster upgrade` does that", who, Oldest)
}
