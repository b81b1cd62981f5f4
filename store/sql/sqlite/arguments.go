package sqlite

import (
	"cmp"
	"strconv"

	"github.com/wasmatrix/wasmatrix/capability"
)

// Arguments holds the values for the statements of a text. Each statement takes as many of those
// without a name as it needs.
type Arguments struct {
	ordered []capability.Value
	named   map[string]capability.Value
}

// ArgumentsOf returns the arguments of a valid statement.
func ArgumentsOf(s *capability.Statement) *Arguments {
	a := &Arguments{ordered: make([]capability.Value, 0, 4)}
	n := 0
	for v := range s.Args.All() {
		switch {
		case s.Names == nil || s.Names[n] == "":
			a.ordered = append(a.ordered, v)
		case a.named == nil:
			a.named = map[string]capability.Value{s.Names[n]: v}
		default:
			a.named[s.Names[n]] = v
		}
		n++
	}
	return a
}

// bind sets the parameters of a statement. ?2 takes the second argument, and so does $2 unless the
// connection binds by position. Other parameters take the one with their name, or the next one.
func (a *Arguments) bind(s *Stmt) error {
	next, taken := 0, 0
	for n, name := range s.names {
		at := next
		if name != "" {
			if v, ok := a.named[name[1:]]; ok {
				if err := bind(s, n+1, v); err != nil {
					return err
				}
				continue
			}
			if number, ok := numberOf(name); ok && !s.conn.state.ByPosition {
				at = number - 1
			}
		}
		if at >= len(a.ordered) {
			return capability.Errorf(capability.InvalidRequest, "there is no argument for parameter %d of %d (%.40s)",
				n+1, len(s.names), cmp.Or(name, "?"))
		}
		if err := bind(s, n+1, a.ordered[at]); err != nil {
			return err
		}
		next, taken = next+1, max(taken, at+1)
	}
	if a.ordered = a.ordered[taken:]; s.tail == "" && len(a.ordered) > 0 {
		return capability.Errorf(capability.InvalidRequest, "the statement has %d more arguments than parameters", len(a.ordered))
	}
	return nil
}

// numberOf returns the number in the name of a parameter. SQLite takes $2 for a mere name, but
// programs that also run on PostgreSQL mean the second argument.
func numberOf(name string) (int, bool) {
	if name[1] < '1' || name[1] > '9' {
		return 0, false
	}
	number, err := strconv.Atoi(name[1:])
	return number, err == nil
}

func bind(s *Stmt, n int, v capability.Value) error {
	switch v.Kind {
	case capability.Integer, capability.Boolean:
		return s.stmt.BindInt64(n, v.Int)
	case capability.Real:
		return s.stmt.BindFloat(n, v.Float)
	case capability.Text, capability.Time:
		return s.stmt.BindRawText(n, v.Bytes)
	case capability.Blob:
		return s.stmt.BindBlob(n, v.Bytes)
	}
	return s.stmt.BindNull(n)
}
