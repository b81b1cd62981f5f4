// Command systemctl stands in for systemd, systemctl and journalctl on a simulated server. It knows
// only wasmatrix.service, and refuses what it doesn't implement.
package main

import (
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/rpc"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
)

const (
	socket  = "/run/systemd/private"
	journal = "/var/log/journal"
	enabled = "/etc/systemd/system/multi-user.target.wants/" + unitName
)

func main() {
	log.SetFlags(0)
	line := strings.ReplaceAll(strings.Join(os.Args[1:], " "), unitName, "wasmatrix")
	switch {
	case filepath.Base(os.Args[0]) == "journalctl":
		showJournal(line)
	case line == "boot":
		ln, err := net.Listen("unix", socket)
		check(errors.Join(err, rpc.Register(&Manager{})))
		rpc.Accept(ln)
	default:
		client, err := rpc.Dial("unix", socket)
		check(err)
		var answer Answer
		check(client.Call("Manager.Do", line, &answer))
		fmt.Print(answer.Output)
		os.Exit(answer.Code)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// refuse also leaves a note for the test, because scripts may ignore errors.
func refuse(what string) error {
	return errors.Join(errors.New("not implemented: "+what), os.WriteFile("/run/refused", []byte(what), 0o644))
}

func showJournal(line string) {
	match := regexp.MustCompile(`^(?:(?:(?:-u|--unit) wasmatrix|(?:-n|--lines) (\d+)|--no-pager|-q|--quiet|(?:-o|--output) cat) ?)+$`).
		FindStringSubmatch(line)
	if match == nil {
		check(refuse("journalctl " + line))
	}
	text, err := os.ReadFile(journal)
	check(err)
	lines := strings.SplitAfter(string(text), "\n")
	if n, err := strconv.Atoi(match[1]); err == nil {
		lines = lines[max(0, len(lines)-1-n):]
	}
	_, err = io.WriteString(os.Stdout, strings.Join(lines, ""))
	check(err)
}

// Answer is the result of a command.
type Answer struct {
	Output string
	Code   int
}

// Manager runs the commands.
type Manager struct {
	mu      sync.Mutex
	unit    unit // as of the last daemon-reload
	state   state
	service *service // the last one; nil at first
}

// Do runs a command.
func (m *Manager) Do(line string, answer *Answer) (err error) {
	switch line {
	case "daemon-reload":
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.unit, err = readUnit(); errors.Is(err, os.ErrNotExist) {
			return nil
		}
	case "--quiet is-active wasmatrix":
		if !m.state.active.Load() {
			answer.Code = 3
		}
	case "show --property MainPID --value wasmatrix":
		answer.Output = fmt.Sprintln(m.state.pid.Load())
	case "show --property ActiveEnterTimestampMonotonic --value wasmatrix":
		answer.Output = fmt.Sprintln(m.state.readys.Load())
	case "show --property Environment --value wasmatrix":
		m.mu.Lock()
		defer m.mu.Unlock()
		answer.Output = fmt.Sprintln(strings.Join(m.unit["Environment"], " "))
	case "reset-failed wasmatrix":
	case "is-enabled wasmatrix":
		if _, err := os.Stat(unitPath); err != nil {
			return err
		}
		answer.Output = "enabled\n"
		if _, err := os.Lstat(enabled); err != nil {
			*answer = Answer{"disabled\n", 1}
		}
	case "enable wasmatrix":
		if _, err := os.Lstat(enabled); err != nil {
			return errors.Join(os.MkdirAll(filepath.Dir(enabled), 0o755), os.Symlink(unitPath, enabled))
		}
	case "start --no-block wasmatrix", "restart --no-block wasmatrix":
		_, err = m.start(strings.HasPrefix(line, "restart"))
	case "start wasmatrix", "restart wasmatrix":
		s, err := m.start(strings.HasPrefix(line, "restart"))
		if err != nil {
			return err
		}
		if <-s.settled.Done(); !m.state.active.Load() {
			return errors.New("the job for " + unitName + " failed")
		}
	case "disable --now wasmatrix":
		return errors.Join(os.RemoveAll(enabled), m.Do("stop wasmatrix", answer))
	case "stop wasmatrix":
		m.mu.Lock()
		s := m.service
		m.mu.Unlock()
		s.stop()
	default:
		return refuse("systemctl " + line)
	}
	return err
}

func (m *Manager) start(again bool) (*service, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.unit == nil {
		return nil, errors.New("unit " + unitName + " not found")
	}
	if again || m.service == nil || m.service.wanted.Err() != nil {
		m.service = replace(m.service, m.unit, &m.state)
	}
	return m.service, nil
}
