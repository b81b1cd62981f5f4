package sqlite

import (
	"database/sql/driver"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest/sqlite"
)

// isFork is set if the package stands in for glebarez's driver.
var isFork = strings.Contains(reflect.TypeFor[times]().PkgPath(), "glebarez")

// before reports whether the program requires an earlier version of the driver than 1.minor.
func before(minor int) bool { return sqlite.Before("modernc.org/sqlite", 1, minor, 0) }

// laterOptions has the options that each minor version has added. Earlier versions ignore them.
var laterOptions = map[int][]string{
	39: {"_inttotime", "_time_integer_format"},
	46: {"_texttotime"},
	48: {"_timezone"},
	53: {"_dqs", "_error_rc"},
	55: {"_auto_vacuum", "_busy_timeout", "_foreign_keys", "_journal_mode", "_query_only", "_synchronous"},
	57: {"_defensive"},
}

func rules() *sqlite.Rules {
	r := &sqlite.Rules{
		Options: []string{"_pragma", "_time_format", "_txlock"}, Bind: bind, Lock: lock, TypeName: strings.ToUpper,
		PreparesLate: isFork || before(41), HasLengths: true, BindsNumbers: true,
	}
	for minor, options := range laterOptions {
		if !isFork && !before(minor) {
			r.Options = append(r.Options, options...)
		}
	}
	return r
}

// bind lets each statement choose from all arguments, by their names and numbers.
func bind(s *sqlite.Statement, args []driver.NamedValue, _ int, values []driver.NamedValue) error {
	for n := range values {
		at, name := n, s.Name(n+1)
		if name != "" {
			if number, err := strconv.Atoi(name[1:]); err == nil && (name[0] == '?' || name[0] == '$') {
				at = number - 1
			} else {
				at = slices.IndexFunc(args, func(arg driver.NamedValue) bool { return arg.Name == name[1:] })
			}
		}
		switch {
		case at >= 0 && at < len(args):
			values[n].Value = args[at].Value
		case name == "":
			return fmt.Errorf("missing argument with index %d", n+1)
		default:
			return fmt.Errorf("missing named argument %q", name[1:])
		}
	}
	return nil
}

func lock(o driver.TxOptions, option string) (string, error) {
	if o.ReadOnly {
		return "", nil
	}
	return option, nil
}

func (o *times) scanType(c sqlite.Column) reflect.Type {
	declared, stored := c.Declared, c.Stored()
	_, isNumber := stored.(int64)
	_, isText := stored.(string)
	switch isTime := sqlite.IsTime(declared) || declared == "TIME"; {
	case isNumber && declared == "BOOLEAN":
		return reflect.TypeFor[bool]()
	case isTime && isNumber && !isFork, isTime && isText && (isFork || o.texts):
		return reflect.TypeFor[time.Time]()
	}
	return reflect.TypeOf(stored)
}
