package hosts

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/agent"
	"github.com/wasmatrix/wasmatrix/fact"
)

// formerPort is the setting that keeps the URLs from before HTTPS working.
const formerPort = "ingress-former-port"

// lacksHTTPS reports whether --acme is new for the existing node of a host.
func (s *setup) lacksHTTPS(h *host) bool {
	return len(s.https) > 0 && !h.empty() && h.config.get("ingress-acme") == ""
}

// planHTTPS checks what --acme does to the nodes that lack it, and to the apps that they serve.
func (s *setup) planHTTPS(ctx context.Context) error {
	running := filter(s.hosts, func(h *host) bool { return s.lacksHTTPS(h) && h.member() })
	if len(running) == 0 {
		return nil
	}
	if err := each(running, func(h *host) error { return s.checkConfig(ctx, h, h.program()) }); err != nil {
		return err
	}
	var routes []api.Route
	if err := running[0].query(ctx, &routes, "routes"); err != nil {
		return running[0].failed(err)
	}
	plain, named, wildcards := byCertificate(routes)
	if plain+named+wildcards == "" {
		return nil
	}
	err := each(filter(s.hosts, s.lacksHTTPS), func(h *host) error { return h.knows(ctx, formerPort) })
	switch {
	case errors.Is(err, errTooOld) && plain != "":
		err = s.allow(ctx, "take "+plain+" offline: routes without a host name need `wasmatrix cluster upgrade` first")
	case errors.Is(err, errTooOld):
		err = nil
	case err == nil && s.shared["ingress-port"] == nil:
		s.shared[formerPort] = agent.DefaultIngressPort
	}
	if err != nil {
		return err
	}
	if plain != "" && s.shared[formerPort] != nil {
		s.c.IO.Remark("routes without a host name get no certificate, and keep answering over HTTP: %s", plain)
	}
	if named != "" {
		s.c.IO.Remark("these routes move to HTTPS, and answer once their names point at the hosts: %s", named)
	}
	return s.checkWildcards(ctx, running[0], wildcards)
}

// byCertificate lists the public routes by the kind of certificate that they can get.
func byCertificate(routes []api.Route) (none, own, wildcard string) {
	for _, r := range routes {
		list := &own
		switch {
		case strings.HasSuffix(r.Host, fact.Internal), fact.IsInternalName(r.Host):
			continue
		case !fact.GetsCertificate(r.Host):
			list = &none
		case strings.HasPrefix(r.Host, "*."):
			list = &wildcard
		}
		*list = strings.TrimPrefix(fmt.Sprintf("%s, %s%s of %s", *list, r.Host, r.Path, r.Name), ", ")
	}
	return none, own, wildcard
}

// checkWildcards asks before wildcard routes move to HTTPS without a way to their certificates.
func (s *setup) checkWildcards(ctx context.Context, h *host, routes string) error {
	var dns api.DNS
	if routes == "" || h.ask(ctx, &dns, "dns", "status") == nil && dns.URL != "" {
		return nil
	}
	return s.allow(ctx, "take "+routes+" offline: wildcard routes need `wasmatrix dns set` first, for their certificates")
}

var errTooOld = errors.New("its version is too old")

// knows returns errTooOld unless the installed binary has a setting.
func (h *host) knows(ctx context.Context, setting string) error {
	help, err := h.shell.Output(ctx, `"$1" agent --help`, h.binary)
	if err == nil && !strings.Contains(help, "--"+setting+" ") {
		return errTooOld
	}
	return err
}

// enableHTTPS restarts the nodes that were set up without --acme, one at a time.
func (s *setup) enableHTTPS(ctx context.Context) error {
	for _, h := range filter(s.hosts, s.lacksHTTPS) {
		more := maps.Clone(s.https)
		if port := s.shared[formerPort]; port != nil && h.config.get("ingress-port") == "" {
			more[formerPort] = port
		}
		c, err := h.config.with(more)
		if err == nil {
			s.say(h, "restarting with HTTPS")
			err = h.configure(ctx, c, restart)
		}
		if err == nil && h.member() {
			err = h.await(ctx, s.c.Timeout, h.pid)
		}
		if err != nil {
			return h.failed(err)
		}
	}
	return nil
}
