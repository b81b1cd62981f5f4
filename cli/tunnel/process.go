package tunnel

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/wasmatrix/wasmatrix/cli/ssh"
)

// exitTime is how long ssh may take to exit.
const exitTime = time.Second

var (
	// errNoNode means that ssh works, and that the node may be restarting.
	errNoNode = errors.New("no node listens")
	// errStale means that the connection of an earlier command has broken, as after a reboot.
	errStale = errors.New("the open connection of ssh has broken")
)

// process is a connection that consists of the standard input and output of ssh.
type process struct {
	host    Host
	in, out *os.File
	stop    func()
	exited  chan struct{}
	stderr  strings.Builder // complete once ssh has exited
}

var _ net.Conn = (*process)(nil)

func start(host Host, batch bool) (_ *process, err error) {
	// With a lower log level, ssh doesn't say why a host refuses to forward.
	options := []string{"-W", host.Addr, "-o", "ConnectTimeout=5", "-o", "ServerAliveInterval=5", "-o", "LogLevel=INFO"}
	if batch {
		options = append(options, "-o", "BatchMode=yes")
	}
	ctx, stop := context.WithCancel(context.Background())
	p := &process{host: host, stop: stop, exited: make(chan struct{})}
	defer func() {
		if err != nil {
			close(p.exited)
			_ = p.Close() // its pipes may be missing
		}
	}()
	cmd, err := ssh.Command(ctx, host.Target, append(options, ssh.Reuse(ctx, host.Target)...))
	if err != nil {
		return nil, err
	}
	// Ctrl-C reaches ssh too, but commands need their connection to clean up. A process group of its
	// own would keep ssh from asking for a password.
	cmd.Path, cmd.Args = "/bin/sh", append([]string{"sh", "-c", `trap '' INT; exec "$@"`, "sh", cmd.Path}, cmd.Args[1:]...)
	cmd.SysProcAttr = endWithParent()
	// After SIGKILL, ssh would neither restore the terminal nor end its ProxyCommand.
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(syscall.SIGTERM) }, 5*exitTime
	var stdin, stdout *os.File
	if stdin, p.in, err = os.Pipe(); err != nil {
		return nil, err
	}
	defer stdin.Close()
	if p.out, stdout, err = os.Pipe(); err != nil {
		return nil, err
	}
	defer stdout.Close()
	cmd.Stdin, cmd.Stdout, cmd.Stderr = stdin, stdout, &p.stderr
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	go func() {
		defer close(p.exited)
		_ = cmd.Wait() // stderr has the reason
	}()
	return p, nil
}

// fail closes a connection that could not be opened, and adds what ssh has said to the error.
func (p *process) fail(err error) error {
	hungUp := errors.Is(err, io.EOF) || errors.Is(err, syscall.EPIPE)
	if hungUp {
		select {
		case <-p.exited:
		case <-time.After(exitTime):
		}
	}
	_ = p.Close() // TLS may have closed it
	said := strings.Join(strings.Fields(p.stderr.String()), " ")
	switch {
	case said == "" && hungUp:
		return fmt.Errorf("%w at %s: %w", errNoNode, p.host.Addr, err)
	case said == "":
		return err
	case strings.Contains(said, "administratively prohibited"):
		return fmt.Errorf("%s (sshd must forward to %s: set AllowTcpForwarding to local)", said, p.host.Addr)
	case strings.Contains(said, "open failed: connect failed"):
		return fmt.Errorf("%s (%w at %s: see `systemctl status wasmatrix` there)", said, errNoNode, p.host.Addr)
	case strings.Contains(said, "Session open refused by peer"): // a ControlMaster hides the reason
		return fmt.Errorf("%w at %s, or sshd doesn't forward to it: see `systemctl status wasmatrix` and AllowTcpForwarding there",
			errNoNode, p.host.Addr)
	case strings.Contains(said, "from master failed"):
		return errStale
	case hungUp:
		return errors.New(said)
	}
	return fmt.Errorf("%w (%s)", err, said)
}

// Close ends ssh, and waits for it.
func (p *process) Close() error {
	p.stop()
	err := errors.Join(p.in.Close(), p.out.Close())
	<-p.exited
	return err
}

func (p *process) Read(b []byte) (int, error)         { return p.out.Read(b) }
func (p *process) Write(b []byte) (int, error)        { return p.in.Write(b) }
func (p *process) SetReadDeadline(t time.Time) error  { return p.out.SetReadDeadline(t) }
func (p *process) SetWriteDeadline(t time.Time) error { return p.in.SetWriteDeadline(t) }
func (p *process) LocalAddr() net.Addr                { return &net.UnixAddr{Net: "ssh"} }
func (p *process) RemoteAddr() net.Addr               { return &net.UnixAddr{Net: "ssh", Name: p.host.Target} }

func (p *process) SetDeadline(t time.Time) error {
	return errors.Join(p.SetReadDeadline(t), p.SetWriteDeadline(t))
}
