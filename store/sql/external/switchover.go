package external

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
)

// role is what a node has learned about whether its server takes writes, and whether it should. A
// read-only server may be a replica that was chosen on purpose, or what a switchover has left
// behind.
type role struct {
	replica bool // the URL asks for one, so nothing is learned

	mu       sync.Mutex // guards all below
	readOnly bool       // when the node has last looked
	seeking  bool       // a server that takes writes is preferred
	written  bool       // a guest that may write has had such a server
	refused  time.Time  // when a read-only server has last refused a write
}

// rememberRefusal is how long a refused write makes a provider fail whose server has never taken
// one.
const rememberRefusal = time.Minute

var (
	// refusals has the codes of a write to a read-only server. They have other causes, too.
	refusals = []string{"25006", "1290", "1792", "1836"}

	errTurned = errors.New("the server has become read-only")
)

func (r *role) update(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.replica {
		change()
	}
}

// state reports whether the node prefers a server that takes writes, and whether guests miss one.
func (r *role) state() (seeking, missing bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.seeking, r.readOnly && (r.written || time.Since(r.refused) < rememberRefusal)
}

// dial opens a link. Among several hosts, it chooses one that takes writes if the node prefers
// that.
func (s *Server) dial(ctx context.Context, database string) (l *link, err error) {
	if seeking, _ := s.role.state(); seeking && len(s.hosts) > 1 {
		l, err = s.dialWritable(ctx, database)
	} else {
		l, err = s.dialAny(ctx, database)
	}
	if err == nil {
		s.role.update(func() { s.role.readOnly = l.readOnly })
	}
	return l, err
}

// dialWritable returns a link to the first host that takes writes, or else to the first that
// answers.
func (s *Server) dialWritable(ctx context.Context, database string) (first *link, err error) {
	for _, dial := range s.hosts {
		trying, cancel := context.WithTimeout(ctx, s.timeout/time.Duration(len(s.hosts)))
		l, failure := dial(trying, database)
		cancel()
		switch {
		case failure != nil:
			err = errors.Join(err, failure)
		case !l.readOnly:
			if first != nil {
				first.close()
			}
			return l, nil
		case first == nil:
			first = l
		default:
			l.close()
		}
	}
	if first != nil {
		return first, nil
	}
	return nil, err
}

// test returns an error if an idle link must not be used again.
func (s *Server) test(l *link, limit time.Duration) error {
	before := l.readOnly
	if err := l.within(limit, l.look); err != nil || s.role.replica {
		return err
	}
	turned := l.readOnly && !before
	s.role.update(func() { s.role.readOnly, s.role.seeking = l.readOnly, s.role.seeking || turned })
	if turned {
		s.pool.retire(l)
		return errTurned
	}
	return nil
}

// leave reports whether the URL leads to a server that takes writes, unlike that of a link. It then
// retires the link and the others of its time.
func (s *Server) leave(ctx context.Context, l *link) bool {
	if !s.findsWritable(ctx, l.database) {
		return false
	}
	s.pool.retire(l)
	return true
}

// findsWritable reports whether a new link would take writes. It opens one besides those of the
// pool.
func (s *Server) findsWritable(ctx context.Context, database string) bool {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	l, err := s.dial(ctx, database)
	if err != nil {
		return false // the read-only server is better than none
	}
	l.close()
	return !l.readOnly
}

// health returns an error if guests need to write, and the server is read-only.
func (s *Server) health() error {
	if _, missing := s.role.state(); missing {
		return capability.Errorf(capability.Unavailable,
			"%s is read-only, but guests write to it; finish the switchover, or name the primary with provider update --backend",
			s.backend)
	}
	return nil
}

// isRefusal reports whether the server of a link is read-only, after it has refused a write. A
// failed transaction of PostgreSQL can't ask, so the link stays in doubt until that has ended.
func (c *conn) isRefusal() bool {
	l, s := c.link, c.server
	c.doubt = s.Dialect() == capability.Postgres && l.inTransaction()
	if !c.doubt && l.within(s.timeout, l.look) != nil || !l.readOnly {
		return false
	}
	c.doubt = false
	s.role.update(func() { s.role.readOnly, s.role.seeking, s.role.refused = true, true, time.Now() })
	return true
}

// move gives up the link if there is a server that takes writes, and returns the error that says
// so.
func (c *conn) move(ctx context.Context) *capability.Error {
	if !c.server.leave(ctx, c.link) {
		return nil
	}
	c.release()
	return capability.Errorf(capability.Unavailable,
		"the server of the connection is read-only; its transaction and settings are lost, "+
			"and the next statement goes to the primary of %s",
		c.server.backend)
}

// refused returns the error for a rejected statement that may write, and follows a switchover.
func (c *conn) refused(ctx context.Context, st capability.Statement, e *capability.Error) *capability.Error {
	known := c.link.readOnly
	if st.ReadOnly || c.server.role.replica || !slices.Contains(refusals, e.Code) || !c.isRefusal() {
		return e
	}
	if moved := c.move(ctx); moved != nil {
		e.Status, e.Message = moved.Status, e.Message+"; "+moved.Message
	} else {
		e.Message += "; " + c.server.backend.String() + " is read-only"
		c.server.role.update(func() {
			if c.server.role.written {
				e.Status = capability.Unavailable
			}
		})
	}
	if word, _ := capability.Keyword(st.Text); !known && (word == "CALL" || word == "DO") {
		return e.AfterCommit("the procedure may have committed changes before")
	}
	return e
}
