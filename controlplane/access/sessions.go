package access

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"crypto/rand"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// recheckEvery is how often the tokens of open sessions are checked, because they may expire. They
// are also checked when the cluster's metadata changes.
const recheckEvery = 5 * time.Second

// sessions are the calls and connections of users that are open. Some last for months, so they must
// end with the user's token.
type sessions struct {
	mu   sync.Mutex // guards open
	open map[*session]struct{}
}

type session struct {
	token string
	end   context.CancelCauseFunc
}

func (s *sessions) add(ctx context.Context, token string) (context.Context, context.CancelCauseFunc) {
	ctx, end := context.WithCancelCause(ctx)
	one := &session{token, end}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		s.open = map[*session]struct{}{}
	}
	s.open[one] = struct{}{}
	context.AfterFunc(ctx, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.open, one)
	})
	return ctx, end
}

func (s *sessions) all() []*session {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.open))
}

// Session returns the user with a token. The session's context ends with ctx, or when the token is
// no longer valid; then its cause is an error that says why.
func (s *Server) Session(ctx context.Context, token string) (context.Context, *pb.User, error) {
	ctx, end := s.sessions.add(ctx, token)
	user, err := s.User(token) // after add, so that a change at this moment isn't missed
	if err != nil {
		end(err)
	}
	return ctx, user, err
}

// endSessions ends sessions whose token is no longer valid, until ctx ends.
func (s *Server) endSessions(ctx context.Context) {
	ticker := time.Tick(recheckEvery)
	for {
		changed := s.fsm.Changed()
		for _, one := range s.sessions.all() {
			if _, err := s.User(one.token); err != nil {
				one.end(err)
			}
		}
		select {
		case <-changed:
		case <-ticker:
		case <-ctx.Done():
			return
		}
	}
}

// ClusterSession is like Session, but returns an error if the token is only for some apps.
func (s *Server) ClusterSession(ctx context.Context, token string) (context.Context, *pb.User, error) {
	ctx, user, err := s.Session(ctx, token)
	if len(user.GetApps()) > 0 {
		err = rpc.Errorf(rpc.PermissionDenied, "the token %q is only for some apps; this needs one for the whole cluster",
			user.GetName())
	}
	return ctx, user, err
}

// MessageSession is like ClusterSession, but returns an error unless the user may exchange messages
// with guests. Messages can make guests work, so the user must also be allowed to run some.
func (s *Server) MessageSession(ctx context.Context, token string) (context.Context, error) {
	ctx, user, err := s.ClusterSession(ctx, token)
	if err == nil && rpc.RoleOf(user.GetRole()) < pb.Caller_CALLER_OPERATOR {
		err = rpc.Errorf(rpc.PermissionDenied, "user %q with role %s may not exchange messages; this needs the role operator",
			user.GetName(), user.GetRole())
	}
	return ctx, err
}

// Secret returns a secret of the voters, from which others can be derived. A node that doesn't know
// it returns random bytes.
func (s *Server) Secret() []byte {
	if security, err := s.settings(); err == nil && len(security.GetAuthorityKey()) > 0 {
		return security.GetAuthorityKey()
	}
	return []byte(rand.Text())
}
