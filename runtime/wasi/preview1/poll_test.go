package preview1

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"
)

// memoryModule is a module that only exports a memory of one page.
var memoryModule = []byte("\x00asm\x01\x00\x00\x00" + "\x05\x03\x01\x00\x01" + "\x07\x05\x01\x01m\x02\x00")

func newMemory(t *testing.T) api.Memory {
	t.Helper()
	r := wazero.NewRuntime(t.Context())
	t.Cleanup(func() { _ = r.Close(context.Background()) })
	m, err := r.Instantiate(t.Context(), memoryModule)
	if err != nil {
		t.Fatal(err)
	}
	return m.Memory()
}

func TestPollReportsWhatIsReady(t *testing.T) {
	memory := newMemory(t)
	g := New(Config{Sleep: func(_ context.Context, d time.Duration, _ <-chan struct{}) { time.Sleep(d) }})
	monotonic, err := clock(clockMonotonic)
	if err != nil {
		t.Fatal(err)
	}
	type subscription struct {
		kind   byte
		target uint32 // a descriptor or a clock
		at     int64
		flags  byte
	}
	const in, out, events = 0, 1024, 2048
	try := func(args ...uint64) errno {
		return codeOf(poll(&call{ctx: t.Context(), Guest: g, memory: memory, args: args}))
	}
	ask := func(subscriptions ...subscription) (code errno, got []string) {
		for n, s := range subscriptions {
			b := make([]byte, subscriptionSize)
			b[0], b[8], b[40] = byte(n), s.kind, s.flags
			if binary.LittleEndian.PutUint32(b[16:], s.target); s.kind == eventClock {
				binary.LittleEndian.PutUint64(b[24:], uint64(s.at))
			}
			memory.Write(in+uint32(n)*subscriptionSize, b)
		}
		code = try(in, out, uint64(len(subscriptions)), events)
		count, _ := memory.ReadUint32Le(events)
		for n := range count {
			b, _ := memory.Read(out+n*eventSize, eventSize)
			got = append(got, fmt.Sprintf("%d: kind %d, errno %d", b[0], b[10], b[8]))
		}
		return code, got
	}
	const hour = int64(time.Hour)
	soon := subscription{target: clockMonotonic, at: int64(monotonic) + int64(time.Millisecond), flags: absoluteTime}
	past := subscription{target: clockRealtime, at: time.Now().UnixNano() - hour, flags: absoluteTime}
	never := subscription{target: clockRealtime, at: -1, flags: absoluteTime} // the largest uint64
	for name, c := range map[string]struct {
		subscriptions []subscription
		code          errno
		want          string
	}{
		"the shortest time": {[]subscription{{at: hour}, {at: 1000}, {at: 2 * hour}}, 0, "1: kind 0, errno 0"},
		"no time at all":    {[]subscription{{}, {}}, 0, "0: kind 0, errno 0, 1: kind 0, errno 0"},
		"what is ready": {[]subscription{{at: hour}, {kind: 1}, {kind: 2, target: 1}}, 0,
			"1: kind 1, errno 0, 2: kind 2, errno 0"},
		"a closed descriptor":     {[]subscription{{kind: 1, target: 3}}, 0, "0: kind 1, errno 8"},
		"the first absolute time": {[]subscription{never, soon, {at: hour}}, 0, "1: kind 0, errno 0"},
		"a time in the past":      {[]subscription{never, past, {kind: 2, target: 1}}, 0, "1: kind 0, errno 0, 2: kind 2, errno 0"},
		"unknown clock":           {[]subscription{{target: 2, flags: absoluteTime}}, errInvalid, ""},
		"unknown flag":            {[]subscription{{flags: 2}}, errInvalid, ""},
		"unknown kind":            {[]subscription{{kind: 3}}, errInvalid, ""},
		"nothing":                 {nil, errInvalid, ""},
	} {
		code, got := ask(c.subscriptions...)
		if code != c.code || code == 0 && strings.Join(got, ", ") != c.want {
			t.Errorf("%s: errno %d, %q; want %d, %q", name, code, got, c.code, c.want)
		}
	}
	if code := try(0, 0, maxSubscriptions+1, 0); code != errInvalid {
		t.Errorf("too many: errno %d", code)
	}
	if code := try(math.MaxUint32-7, 0, 1, 0); code != errFault {
		t.Errorf("beyond the memory: errno %d", code)
	}
}
