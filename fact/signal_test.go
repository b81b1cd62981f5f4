package fact

import "testing"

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
