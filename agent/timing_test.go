package agent

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
)

func TestStepsAreAddedUpAndLoseTheirSecrets(t *testing.T) {
	times := &timing{out: newOutput(roomy), began: time.Now()}
	times.out.mask.Store(times.out.mask.Load().with([]string{"sesame-1"}))
	for range 1000 {
		times.add(capability.Step{Type: capability.TypeSQL, Text: "SELECT 'sesame'", Took: time.Millisecond})
	}
	for _, address := range []string{"https://me:sesame@example.com/a?key=sesame", "https://example.com/sesame-1"} {
		times.add(capability.Step{Type: capability.TypeHTTP, Text: "GET " + address, Failed: true})
	}
	for n := range 2 * mostSteps {
		times.add(capability.Step{Type: capability.TypeSQL, Text: fmt.Sprint("SELECT ", n)})
	}
	var got []string
	for _, s := range times.detail(time.Hour).GetSteps() {
		got = append(got, fmt.Sprint(s.GetText(), " ", s.GetCalls(), s.GetFailed(), s.GetTook().AsDuration().Round(time.Minute)))
	}
	want := []string{
		"SELECT ? 1000 0 0s", "GET https://example.com/a 1 1 0s", "GET [secret] 1 1 0s", "SELECT ? 1 0 0s", "other calls 53 0 0s",
		"for timers, the client or a turn on the CPU 0 0 1h0m0s",
	}
	if got = slices.Compact(got); !slices.Equal(got, want) {
		t.Errorf("%q", got)
	}
}
