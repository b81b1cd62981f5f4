package fact

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const usualStopSignal = "SIGTERM"

// stopSignals has Linux's numbers for the signals that a process can handle, and that programs use
// for their shutdown.
var stopSignals = map[string]uint32{"SIGHUP": 1, "SIGINT": 2, "SIGQUIT": 3, "SIGUSR1": 10, "SIGUSR2": 12, usualStopSignal: 15}

// ParseStopSignal returns the field stop_signal for a text such as SIGINT, int or 2.
func ParseStopSignal(text string) (string, error) {
	typed := strings.ToUpper(strings.TrimSpace(text))
	for name, number := range stopSignals {
		if typed == name || "SIG"+typed == name || typed == strconv.Itoa(int(number)) {
			return strings.TrimPrefix(name, usualStopSignal), nil
		}
	}
	return "", fmt.Errorf("%.40q is no signal for a stop: want SIGTERM, SIGINT, SIGQUIT, SIGHUP, SIGUSR1 or SIGUSR2", text)
}

// StopSignalOf returns the signal that asks a process to exit.
func StopSignalOf(s *pb.InstanceSpec) (name string, number uint32) {
	name = cmp.Or(s.GetStopSignal(), usualStopSignal)
	return name, stopSignals[name]
}

// The times that a process may have to exit after its signal. The usual one is Docker's.
const (
	ShortestStop = time.Second
	UsualStop    = 10 * time.Second
	LongestStop  = 5 * time.Minute
)

// StopTimeoutOf returns how long a process has to exit after its signal.
func StopTimeoutOf(s *pb.InstanceSpec) time.Duration {
	return cmp.Or(s.GetStopTimeout().AsDuration(), UsualStop)
}

// Overtime returns how much longer than usual a process may take to exit. Whoever waits for a stop
// adds that to the time that it allows.
func Overtime(s *pb.InstanceSpec) time.Duration { return max(StopTimeoutOf(s)-UsualStop, 0) }

func validateStop(s *pb.InstanceSpec) error {
	getsSignals := s.GetProcess() && !s.GetWasiProcess()
	switch name, number := StopSignalOf(s); {
	case number == 0:
		return fmt.Errorf("--stop-signal %.40q: want a name such as SIGINT", name)
	case StopTimeoutOf(s) < ShortestStop || StopTimeoutOf(s) > LongestStop:
		return fmt.Errorf("--stop-timeout %s: want 1s to 5m", StopTimeoutOf(s))
	case s.GetStopSignal() != "" && !getsSignals:
		return errors.New("only a Go or Node.js process gets signals: add --process, or remove --stop-signal")
	case s.GetStopTimeout() != nil && !getsSignals:
		return errors.New("only a Go or Node.js process gets a time to exit: add --process, or remove --stop-timeout")
	}
	return nil
}
