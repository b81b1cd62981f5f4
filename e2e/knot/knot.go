package knot

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/wasmatrix/wasmatrix/internal/freeport"
	"github.com/wasmatrix/wasmatrix/internal/retry"
)

// Secret belongs to the key that may transfer and update all zones.
const Secret = "b25seSBmb3IgdGhlIHRlc3RzIG9mIHdhc21hdHJpeCE="

const configuration = `server:
  rundir: %[1]s
  listen: %[2]s@%[3]s
  udp-workers: 1
  tcp-workers: 1
  background-workers: 1
  tcp-io-timeout: 0
log:
  - target: stderr
    any: warning
database:
  storage: %[1]s
key:
  - id: test
    algorithm: hmac-sha256
    secret: %[4]s
acl:
  - id: test
    key: test
    action: [transfer, update]
template:
  - id: default
    storage: %[1]s
    file: empty.zone
    zonefile-sync: -1
    journal-content: none
    acl: test
zone:
  - domain: %[5]s
`

const emptyZone = "@ 60 SOA ns.invalid. admin.invalid. 1 60 60 60 1\n@ 60 NS ns.invalid.\n"

// Config configures a server.
type Config struct {
	// Where it listens, as IP:PORT. Default: a port on loopback.
	Addr string
	// Its zones, which are empty at first.
	Zones []string
}

// Server is a running server.
type Server struct {
	// Addr is where it listens, and URL is the argument for `wasmatrix dns set`.
	Addr, URL string

	t     testing.TB
	zones []string
}

// Start starts a server that lasts as long as the test. It skips the test if Knot isn't installed.
func Start(t testing.TB, cfg Config) *Server {
	t.Helper()
	program, err := exec.LookPath("knotd")
	if err != nil {
		if program, err = exec.LookPath("/usr/sbin/knotd"); err != nil {
			t.Skip("knotd is not installed; run `make setup`")
		}
	}
	s := &Server{Addr: cfg.Addr, t: t, zones: cfg.Zones}
	if s.Addr == "" {
		s.Addr = freeport.Addr(t)
	}
	s.URL = "rfc2136://test@" + s.Addr + "/" + strings.Join(cfg.Zones, ",") + "?propagation=0s"
	ip, port, err := net.SplitHostPort(s.Addr)
	s.must(err)
	dir, err := os.MkdirTemp("", "knot") //nolint:usetesting // the path of its socket must be short
	s.must(err)
	t.Cleanup(func() { s.must(os.RemoveAll(dir)) })
	text := fmt.Appendf(nil, configuration, dir, ip, port, Secret, strings.Join(cfg.Zones, "\n  - domain: "))
	s.must(os.WriteFile(filepath.Join(dir, "knot.conf"), text, 0o600))
	s.must(os.WriteFile(filepath.Join(dir, "empty.zone"), []byte(emptyZone), 0o600))
	cmd := exec.Command(program, "--config", filepath.Join(dir, "knot.conf"))
	cmd.Stderr = t.Output()
	s.must(cmd.Start())
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	for began, waiting := time.Now(), cfg.Zones; len(waiting) > 0; {
		if _, err := s.exchange(new(dns.Msg).SetQuestion(dns.Fqdn(waiting[0]), dns.TypeSOA)); err == nil {
			waiting = waiting[1:]
		} else if time.Since(began) > time.Minute || !retry.Pause(t.Context(), 20*time.Millisecond) {
			t.Fatalf("knotd doesn't serve %s: %v", waiting[0], err)
		}
	}
	return s
}

// Lookup returns the sorted values with which the server answers a question.
func (s *Server) Lookup(name string, kind uint16) (values []string) {
	s.t.Helper()
	answer, err := s.exchange(new(dns.Msg).SetQuestion(dns.Fqdn(name), kind))
	s.must(err)
	for _, rr := range answer.Answer {
		values = append(values, strings.TrimPrefix(rr.String(), rr.Header().String()))
	}
	slices.Sort(values)
	return values
}

// Add adds a record to the first zone, such as "www.example.test. 60 A 192.0.2.1".
func (s *Server) Add(record string) {
	s.t.Helper()
	rr, err := dns.NewRR(record)
	s.must(err)
	m := new(dns.Msg).SetUpdate(dns.Fqdn(s.zones[0]))
	m.Insert([]dns.RR{rr})
	_, err = s.exchange(m.SetTsig("test.", dns.HmacSHA256, 300, time.Now().Unix()))
	s.must(err)
}

func (s *Server) exchange(m *dns.Msg) (*dns.Msg, error) {
	client := dns.Client{Net: "tcp", Timeout: time.Minute, TsigSecret: map[string]string{"test.": Secret}}
	answer, _, err := client.Exchange(m, s.Addr)
	if err == nil && answer.Rcode != dns.RcodeSuccess && answer.Rcode != dns.RcodeNameError {
		err = fmt.Errorf("the server answers %s", dns.RcodeToString[answer.Rcode])
	}
	return answer, err
}

func (s *Server) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}
