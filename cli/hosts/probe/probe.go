package probe

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"sync"
	"time"
)

const (
	// small is the size of a packet that passes every link.
	small = 64
	// largeUDP is the size of the largest packets of gossip.
	largeUDP = 1400
	// largeTCP fills several packets, also on links with jumbo frames.
	largeTCP = 32 << 10
	// attempts and patience allow for lost packets and for a host that stalls.
	attempts = 4
	patience = 2 * time.Second
	// lifetime frees the ports if the user's machine disappears.
	lifetime = 3 * time.Minute
)

// Port is a port of the network "tcp" or "udp".
type Port struct {
	Network string
	Number  uint16
}

// String writes the port as firewalls do.
func (p Port) String() string { return fmt.Sprintf("%d/%s", p.Number, p.Network) }

// Listen is the first request to a probe, which answers with [Listening].
type Listen struct {
	ID    string // up to 64 bytes
	Ports []Port
	// A node has the ports in Shared at the address Beside. The probe takes them at the others.
	Shared []Port
	Beside netip.Addr
}

// Listening describes the host of a probe.
type Listening struct {
	Addrs []netip.Addr
	Taken []Port // those that it can't listen on
}

// Try is a port of another host. The second request is a list of them, which the probe returns with
// their failures.
type Try struct {
	Addr    netip.Addr
	Port    Port
	ID      string // of the probe there; empty for a node, which only has to accept a connection
	Failure string
}

// LosesLarge is the failure of a link that passes only small packets.
const LosesLarge = "large packets are lost"

// Serve answers the two requests as JSON, and listens until its input ends.
func Serve(ctx context.Context, in io.Reader, out io.Writer) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithTimeout(ctx, lifetime)
	defer cancel()
	requests, answers := json.NewDecoder(in), json.NewEncoder(out)
	var asked Listen
	if err := requests.Decode(&asked); err != nil {
		return err
	}
	addrs, err := addresses()
	if err != nil {
		return err
	}
	taken := slices.DeleteFunc(asked.Ports, func(p Port) bool { return listen(ctx, &running, nil, p, asked.ID) == nil })
	for _, p := range asked.Shared {
		for _, addr := range addrs {
			if addr != asked.Beside && listen(ctx, &running, addr.AsSlice(), p, asked.ID) != nil {
				taken = append(taken, p)
			}
		}
	}
	var tries []Try
	if err := errors.Join(answers.Encode(Listening{addrs, taken}), requests.Decode(&tries)); err != nil {
		return err
	}
	var trying sync.WaitGroup
	for i := range tries {
		trying.Go(func() { tries[i].Failure = tries[i].run() })
	}
	trying.Wait()
	if err := answers.Encode(tries); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, in)
	return err
}

// local matches the interfaces that connect a host to its own containers and virtual machines.
var local = regexp.MustCompile(`^(docker|br-[0-9a-f]{12}|virbr|lx[cd]br|incusbr|podman|cni|flannel|cali|cilium|kube-)`)

// addresses returns the addresses at which others may reach this host, the likeliest first.
func addresses() ([]netip.Addr, error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	var primary, secondary []netip.Addr
	for _, i := range interfaces {
		if i.Flags&net.FlagUp == 0 || local.MatchString(i.Name) {
			continue
		}
		addrs, err := i.Addrs()
		if err != nil {
			return nil, err
		}
		list := &primary
		for _, a := range addrs {
			if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr().IsGlobalUnicast() {
				*list = append(*list, p.Addr())
				list = &secondary
			}
		}
	}
	return append(primary, secondary...), nil
}

// listen answers each message on a port with one of the same size, until ctx ends. Without an
// IP address, it listens on all.
func listen(ctx context.Context, running *sync.WaitGroup, ip net.IP, p Port, id string) error {
	if p.Network == "udp" {
		return listenUDP(ctx, running, &net.UDPAddr{IP: ip, Port: int(p.Number)}, id)
	}
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: ip, Port: int(p.Number)})
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = l.Close() })
	running.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			context.AfterFunc(ctx, func() { _ = conn.Close() })
			running.Go(func() {
				defer conn.Close()
				for _, size := range []int{small, largeTCP} {
					if _, err := io.CopyN(io.Discard, conn, int64(size)); err == nil {
						_, _ = conn.Write(answer(id, size)) // the other side reports a failure
					}
				}
			})
		}
	})
	return nil
}

func listenUDP(ctx context.Context, running *sync.WaitGroup, at *net.UDPAddr, id string) error {
	conn, err := net.ListenUDP("udp", at)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	running.Go(func() {
		buf := make([]byte, largeUDP)
		for n, from, err := conn.ReadFrom(buf); err == nil; n, from, err = conn.ReadFrom(buf) {
			if n >= small && buf[0] == 0 { // neither gossip nor another probe's answer
				_, _ = conn.WriteTo(answer(id, n), from) // the other side reports a failure
			}
		}
	})
	return nil
}

func answer(id string, size int) []byte { return append([]byte(id), make([]byte, size)...)[:size] }

// run returns why the port can't be used, or "".
func (t Try) run() (failure string) {
	for range attempts {
		if failure = t.once(); failure == "" {
			break
		}
	}
	return failure
}

func (t Try) once() string {
	const silent = "no answer"
	conn, err := net.DialTimeout(t.Port.Network, netip.AddrPortFrom(t.Addr, t.Port.Number).String(), patience)
	if err != nil {
		return silent
	}
	defer conn.Close()
	if t.ID == "" {
		return ""
	}
	got, err := exchange(conn, small)
	if err != nil {
		return silent
	}
	if !bytes.Equal(got, answer(t.ID, small)) {
		return "another machine answers"
	}
	large := largeTCP
	if t.Port.Network == "udp" {
		large = largeUDP
	}
	if _, err := exchange(conn, large); err != nil {
		return LosesLarge
	}
	return ""
}

func exchange(conn net.Conn, size int) ([]byte, error) {
	if err := conn.SetDeadline(time.Now().Add(patience)); err != nil {
		return nil, err
	}
	buf := make([]byte, size)
	if _, err := conn.Write(buf); err != nil {
		return nil, err
	}
	_, err := io.ReadFull(conn, buf)
	return buf, err
}
