package runtime

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/live"
)

// newProcess returns a process with some grants, and a function that waits for a pending call.
func newProcess(t *testing.T, grants ...string) (c *callee, finish func(number int64) int64) {
	t.Helper()
	engines, guest, rung := newEngines(), live.New(), make(chan struct{}, 1)
	c = newCallee(t, newEngine(t), engines.session(t, "guest", grants...))
	c.i.host.spec.Process = &Process{Guest: guest, Memory: engines.session(t, "guest")}
	c.call(openFunction, 0, 0)
	guest.Open(func() {
		select {
		case rung <- struct{}{}:
		default:
		}
	})
	return c, func(number int64) int64 {
		for ; ; <-rung {
			guest.Take(make([]byte, 1<<20))
			if value := c.call("call_finish", int(number)); value != pending {
				return value
			}
		}
	}
}

func TestLayoutsFitTheirFunctions(t *testing.T) {
	found := 0
	for _, f := range hostFunctions() {
		if layout, ok := layouts[f.name]; ok {
			found++
			if n := len(strings.NewReplacer("r", "nn", "w", "nn").Replace(strings.Trim(layout, "+- "))); n != len(f.params) {
				t.Errorf("%s has %d parameters, and its layout %d", f.name, len(f.params), n)
			}
		}
	}
	if found != len(layouts) {
		t.Error("a layout has no function")
	}
}

func TestCallsOfAProcessKeepTheirArgumentsAndResults(t *testing.T) {
	c, finish := newProcess(t, "kv=kv:read,kv:write", "blob=blob:read,blob:write")
	begin := func(name string, args ...any) int64 {
		c.want(pending, name, args...)
		return c.number()
	}
	a, b := begin("kv_set", "kv", "", "a", "first", 0, -1), begin("kv_set", "kv", "", "b", "other", 0, -1)
	finish(b)
	finish(a)
	a, b = begin("kv_get", "kv", "", "a"), begin("kv_get", "kv", "", "missing")
	if finish(b) != int64(capability.NotFound) || finish(a) != 5 || c.result() != "first" {
		t.Errorf("the key has %q", c.result())
	}
	c.want(int64(capability.InvalidRequest), "call_finish", int(a))

	blob := int(finish(begin("blob_put", "blob", "", "cat", "", "", "", 0)))
	writing := begin("blob_write", blob, "meow")
	c.want(int64(capability.InvalidRequest), "blob_commit", blob)
	finish(writing)
	finish(begin("blob_commit", blob))
	blob = int(finish(begin("blob_get", "blob", "", "cat", 0, -1, "")))
	if got, _ := c.memory.Read(512, uint32(finish(begin("blob_read", blob, 512, 100)))); string(got) != "meow" {
		t.Errorf("the blob has %q", got)
	}
	c.want(0, "blob_close", blob)
	if p := c.i.host.process; len(p.handles)+len(p.calls) > 0 || p.held.Load() != 0 {
		t.Errorf("%d handles, %d calls and %d bytes are left", len(p.handles), len(p.calls), p.held.Load())
	}
}

func TestProcessMayUseItsNumbersInAnyOrder(t *testing.T) {
	c, _ := newProcess(t, "blob=blob:read,blob:write")
	random, p := rand.New(rand.NewPCG(1, 2)), c.i.host.process
	for range 20_000 {
		number := int(p.last) - random.IntN(4)
		call := [][]any{
			{"blob_put", "blob", "", "cat", "", "", "", 0}, {"blob_get", "blob", "", "cat", 0, -1, ""}, {"blob_write", number, "meow"},
			{"blob_read", number, 512, 9}, {"blob_commit", number}, {"blob_close", number}, {"http_send", number},
			{"sql_functions", number, "f"}, {"sql_close", number}, {"call_cancel", number}, {"call_answer", number, "?"},
			{"call_finish", number},
		}[min(random.IntN(16), 11)]
		if c.call(call[0].(string), call[1:]...) == int64(capability.Internal) || len(p.handles) > maxHandles {
			t.Fatalf("%v, with %d handles: %s", call, len(p.handles), c.result())
		}
	}
}

func isOfProcess(f hostFunction) bool {
	return slices.ContainsFunc(processFunctions, func(other hostFunction) bool { return other.name == f.name })
}
