package fact

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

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

func validateStopSignal(s *pb.InstanceSpec) error {
	switch name, number := StopSignalOf(s); {
	case number == 0:
		return fmt.Errorf("--stop-signal %.40q: want a name such as SIGINT", name)
	case s.GetStopSignal() != "" && (!s.GetProcess() || s.GetWasiProcess()):
		return errors.New("only a Go or Node.js process gets signals: add --process, or remove --stop-signal")
	}
	return nil
}
