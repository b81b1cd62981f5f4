package fact

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestStopSignalIsReadAsDockerReadsIt(t *testing.T) {
	for text, want := range map[string]string{"SIGINT": "SIGINT", "quit": "SIGQUIT", "12": "SIGUSR2", "sigterm": "", "15": ""} {
		if got, err := ParseStopSignal(text); got != want || err != nil {
			t.Errorf("%q is %q, %v", text, got, err)
		}
	}
	for _, text := range []string{"SIGKILL", "0", "SIG", ""} {
		if _, err := ParseStopSignal(text); err == nil {
			t.Errorf("%q is a signal", text)
		}
	}
}

func TestStopTimeoutNeedsAProcessAndHasBounds(t *testing.T) {
	for _, c := range []struct {
		spec    *pb.InstanceSpec
		timeout time.Duration
		want    string
	}{
		{&pb.InstanceSpec{Process: true}, LongestStop, "<nil>"},
		{&pb.InstanceSpec{Process: true}, LongestStop + 1, "want 1s to 5m"},
		{&pb.InstanceSpec{Process: true}, -time.Second, "want 1s to 5m"},
		{&pb.InstanceSpec{Process: true, WasiProcess: true}, time.Minute, "only a Go or Node.js process"},
		{&pb.InstanceSpec{}, time.Minute, "only a Go or Node.js process"},
	} {
		c.spec.StopTimeout = durationpb.New(c.timeout)
		if err := validateStop(c.spec); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%v: got %v, want %s", c.spec, err, c.want)
		}
	}
}
