package zone

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// fudge is how many seconds the clocks of a node and the server may differ.
const fudge = 300

// server is the primary name server of some zones. All messages use TCP, and are signed with TSIG.
type server struct {
	addr, key, algorithm string
	secrets              map[string]string // by key, as the library wants it
}

func newServer(u *url.URL, algorithm, secret string) (*server, error) {
	s := &server{
		addr: net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "53")),
		key:  dns.CanonicalName(u.User.Username()), algorithm: dns.CanonicalName(cmp.Or(algorithm, dns.HmacSHA256)),
	}
	if !slices.Contains([]string{dns.HmacSHA256, dns.HmacSHA384, dns.HmacSHA512}, s.algorithm) {
		return nil, errors.New("want the algorithm hmac-sha256, hmac-sha384 or hmac-sha512")
	}
	if _, err := base64.StdEncoding.DecodeString(secret); err != nil {
		return nil, errors.New("want the key's secret in base64, as the server's configuration has it")
	}
	s.secrets = map[string]string{s.key: secret}
	return s, nil
}

// List transfers the zone. Queries couldn't tell a name's own records from those of a wildcard.
func (s *server) List(ctx context.Context, zone string) (all []Record, err error) {
	err = s.call(ctx, func(conn *dns.Conn) error {
		transfer := dns.Transfer{Conn: conn, TsigSecret: s.secrets, ReadTimeout: callTimeout}
		parts, err := transfer.In(s.signed(new(dns.Msg).SetAxfr(dns.Fqdn(zone))), s.addr)
		if err != nil {
			return err
		}
		for part := range parts {
			if part.Error != nil { // the last part
				return fmt.Errorf("%w; check that the key %s may transfer the zone", part.Error, Normal(s.key))
			}
			for _, rr := range part.RR {
				// The server itself adds these types to the names of a signed zone.
				if h := rr.Header(); h.Rrtype != dns.TypeRRSIG && h.Rrtype != dns.TypeNSEC {
					all = append(all, Record{
						Name: Normal(h.Name), Type: dns.TypeToString[h.Rrtype], Value: valueOf(rr), TTL: time.Duration(h.Ttl) * time.Second,
					})
				}
			}
		}
		return nil
	})
	return all, err
}

// valueOf returns "" for the types that have no value in a [Record].
func valueOf(rr dns.RR) string {
	switch rr := rr.(type) {
	case *dns.A, *dns.AAAA, *dns.CNAME, *dns.NS:
		return Normal(dns.Field(rr, 1))
	case *dns.TXT:
		return strings.Join(rr.Txt, "")
	}
	return ""
}

func (s *server) Add(ctx context.Context, zone string, r Record) error {
	return s.update(ctx, zone, r, (*dns.Msg).Insert)
}

func (s *server) Remove(ctx context.Context, zone string, r Record) error {
	return s.update(ctx, zone, r, (*dns.Msg).Remove)
}

func (s *server) update(ctx context.Context, zone string, r Record, edit func(*dns.Msg, []dns.RR)) error {
	if r.Type == "TXT" {
		r.Value = `"` + r.Value + `"`
	}
	rr, err := dns.NewRR(fmt.Sprintf("%s. %.0f IN %s %s", r.Name, TTL.Seconds(), r.Type, r.Value))
	if err != nil {
		return err
	}
	m := new(dns.Msg).SetUpdate(dns.Fqdn(zone))
	edit(m, []dns.RR{rr})
	return s.call(ctx, func(conn *dns.Conn) error {
		client := dns.Client{Timeout: callTimeout, TsigSecret: s.secrets}
		answer, _, err := client.ExchangeWithConn(s.signed(m), conn)
		switch {
		case answer == nil:
		case answer.IsTsig() != nil && answer.IsTsig().Error == dns.RcodeBadTime:
			return errors.New("its clock differs from this node's by more than five minutes")
		case answer.Rcode != dns.RcodeSuccess:
			return fmt.Errorf("it answers %s; check the secret and the algorithm of the key %s, and that it may update the zone %s",
				dns.RcodeToString[answer.Rcode], Normal(s.key), zone)
		case err == nil && answer.IsTsig() == nil: // the library checks only signatures that exist
			return errors.New("its answer isn't signed")
		}
		return err
	})
}

func (s *server) signed(m *dns.Msg) *dns.Msg {
	return m.SetTsig(s.key, s.algorithm, fudge, time.Now().Unix())
}

// call provides a connection that ends with ctx, because the library ignores cancellation.
func (s *server) call(ctx context.Context, use func(*dns.Conn) error) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", s.addr)
	if err == nil {
		context.AfterFunc(ctx, func() { _ = conn.Close() })
		err = use(&dns.Conn{Conn: conn})
	}
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("the server %s doesn't answer in time; check that the voters reach it over TCP", s.addr)
	}
	return fmt.Errorf("the server %s: %w", s.addr, err)
}
