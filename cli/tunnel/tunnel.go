package tunnel

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/charmbracelet/x/term"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// How long ssh and the node together may take to answer. On a terminal, ssh may ask for a password.
const (
	patience         = 20 * time.Second
	terminalPatience = time.Minute
)

// Host describes the way to one node.
type Host struct {
	Target string `json:"target"` // for ssh, such as root@example.com
	Addr   string `json:"addr"`   // of the node, as its own host reaches it
}

// Dialer connects to any of some hosts. It is safe for concurrent use.
type Dialer struct {
	Hosts     []Host
	Authority identity.Fingerprint // of their cluster
	// Batch keeps ssh from asking questions.
	Batch bool
	// Wait is how long Dial tries again at hosts whose node doesn't listen.
	Wait time.Duration
	// Moved, if not nil, is called when a host answers after others have failed.
	Moved func(to Host, failures string)

	last atomic.Int64 // the index of the host that answered last
}

// Dial returns a connection for HTTP/2. It begins with the host that answered last, and tries one
// host at a time, because the questions of several ssh processes would mix on the terminal.
func (d *Dialer) Dial(ctx context.Context) (*tls.Conn, error) {
	waiting, cancel := context.WithTimeout(ctx, d.Wait)
	defer cancel()
	errs, first := make([]error, len(d.Hosts)), int(d.last.Load())
	// Firewalls ban clients that open many SSH connections, or repeat a refused login.
	wait := retry.Backoff{First: time.Second, Most: 8 * time.Second}
	for {
		var failures []string
		for n := range d.Hosts {
			i := (first + n) % len(d.Hosts)
			var conn *tls.Conn
			if errs[i] == nil || errors.Is(errs[i], errNoNode) {
				conn, errs[i] = d.dial(ctx, d.Hosts[i])
				if errors.Is(errs[i], errStale) {
					conn, errs[i] = d.dial(ctx, d.Hosts[i])
				}
			}
			if errs[i] == nil {
				d.last.Store(int64(i))
				if n > 0 && d.Moved != nil {
					d.Moved(d.Hosts[i], strings.Join(failures, "; "))
				}
				return conn, nil
			}
			failures = append(failures, d.Hosts[i].Target+": "+errs[i].Error())
			if ctx.Err() != nil {
				break
			}
		}
		again := waiting.Err() == nil && errors.Is(errors.Join(errs...), errNoNode)
		if again {
			wait.Wait(waiting) // the last attempt comes when the time is over
		}
		if !again || ctx.Err() != nil {
			return nil, rpc.Errorf(rpc.CommunicationFailure, "no node answers through SSH: %s", strings.Join(failures, "; "))
		}
	}
}

func (d *Dialer) dial(ctx context.Context, host Host) (*tls.Conn, error) {
	limit := patience
	if term.IsTerminal(os.Stdin.Fd()) || term.IsTerminal(os.Stderr.Fd()) {
		limit = terminalPatience
	}
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("no answer from %s for %s", host.Addr, limit))
	defer cancel()
	p, err := start(host, d.Batch)
	if err != nil {
		return nil, err
	}
	conn := tls.Client(p, identity.ToCluster(d.Authority, "h2"))
	if err := conn.HandshakeContext(ctx); err != nil {
		return nil, p.fail(cmp.Or(context.Cause(ctx), err))
	}
	return conn, nil
}
