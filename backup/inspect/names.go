package inspect

import (
	"cmp"
	"slices"
	"strings"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// mostNames is the length of a list of names, and longestName the most bytes of each.
	mostNames   = 10
	longestName = 200
)

// AddName records a name that a restore changes. It exists now, or existed then, or both.
func AddName(to *pb.NameChanges, name string, now, then bool) {
	field := &to.Replaced
	if !now {
		field = &to.Returned
	} else if !then {
		field = &to.Deleted
	}
	list := cmp.Or(*field, &pb.NameList{})
	*field, name = list, shown(name)
	list.Count++
	if at, _ := slices.BinarySearch(list.GetFirst(), name); at < mostNames {
		list.First = slices.Insert(list.First[:min(len(list.GetFirst()), mostNames-1)], at, name)
	}
}

// shown makes a name short, and valid for a message.
func shown(name string) string {
	if len(name) > longestName {
		name = name[:longestName] + "…"
	}
	return strings.ToValidUTF8(name, "\uFFFD")
}

// listing has the tables or files of a database, by name.
type listing[T any] struct {
	byName map[string]T
	// cutAfter is the last name if there are too many, and otherwise empty.
	cutAfter string
}

// pairs calls each for the names of two listings, as far as both reach. A missing value is zero.
func pairs[T any](now, then listing[T], each func(name string, now, then T)) {
	for side, l := range []listing[T]{now, then} {
		for name := range l.byName {
			if _, seen := now.byName[name]; (side == 0 || !seen) && now.reaches(name) && then.reaches(name) {
				each(name, now.byName[name], then.byName[name])
			}
		}
	}
}

func (l listing[T]) reaches(name string) bool { return l.cutAfter == "" || name <= l.cutAfter }
