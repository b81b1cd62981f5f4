package capability

import (
	"context"
	"errors"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestGateClosesByTheClockAndEndsItsWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		life, kill := context.WithCancel(t.Context())
		g := NewGate(life)
		g.OpenUntil(time.Now().Add(time.Second))
		want(t, g.Pass(t.Context()), OK)
		time.Sleep(time.Second)
		short, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		want(t, g.Pass(short), Timeout)
		time.AfterFunc(time.Minute, func() { g.OpenUntil(time.Now().Add(time.Second)) })
		want(t, g.Pass(t.Context()), OK)
		time.Sleep(time.Second)
		time.AfterFunc(time.Minute, kill)
		if err := g.Pass(t.Context()); !errors.Is(err, ErrWithheld) {
			t.Errorf("the output of a killed process got %v", err)
		}
	})
}

// endedSession returns a session whose calls fail at once when its gate is closed.
func endedSession(t *testing.T, d Directory, grants ...*Grant) *Session {
	t.Helper()
	life, kill := context.WithCancel(t.Context())
	kill()
	s := NewSession(Caller{Name: "web"}, grants, d, &counter{})
	s.Gate = NewGate(life)
	return s
}

// lostCommit is an early commit that is never stored.
type lostCommit struct{ streams int }

var errLostCommit = Errorf(Interrupted, "the commit is lost")

func (*lostCommit) Unstored() uint64 { return 1 }

func (c *lostCommit) AwaitStored(_ context.Context, _ uint64, stream bool) error {
	if stream {
		c.streams++
	}
	return errLostCommit
}

// A new method fails this test until it waits at the gate, or is listed as sending nothing.
func TestEveryExitOfASessionWaitsAtTheGate(t *testing.T) {
	t.Run("lease", func(t *testing.T) {
		s := endedSession(t, newEngines())
		s.Gate.OpenUntil(time.Now())
		wantAllExitsToFail(t, s, ErrWithheld)
	})
	t.Run("early commit", func(t *testing.T) {
		s := endedSession(t, newEngines())
		s.Gate.Commits = &lostCommit{}
		wantAllExitsToFail(t, s, errLostCommit)
	})
}

func wantAllExitsToFail(t *testing.T, s *Session, withheld error) {
	t.Helper()
	for _, of := range []struct {
		value          any
		exits, noExits string
	}{
		{s, `Get Exists Set Delete Increment List Run SendJob SendJobIn SendJobInTransaction Publish Ask Answer Subscribe
			Request RequestOfProcess Lookup Resolve Records`,
			`Activity App Blobs Caller ChargeTo CheckBlobs CheckBucket CheckDatabase CheckTCP Close Connect Detach Disconnect Dropped
			EndSubscription Follow GrantOf JobStatement LastSubscription Link MayCall MayDial ReachOf Receive Refuse SetGrants
			SkipSubscriptions Unsubscribe Uses WatchMessages
			ClaimJobs ReportJobs`}, // only the node calls these two
		{s.Blobs(TypeBlob), "Put Open Head List Delete", ""},
		{&Link{session: s, life: t.Context()}, "Dial Pass", "Close Done Err Replied"},
	} {
		value := reflect.ValueOf(of.value)
		for m, method := range value.Methods() {
			switch {
			case slices.Contains(strings.Fields(of.noExits), m.Name):
			case !slices.Contains(strings.Fields(of.exits), m.Name):
				t.Errorf("%T.%s is not listed", of.value, m.Name)
			default:
				err := callWith(method, t.Context(), "name.invalid", &HTTPRequest{Method: stepDial})
				if !errors.Is(err, withheld) {
					t.Errorf("%T.%s got past the gate: %v", of.value, m.Name, err)
				}
			}
		}
	}
}

// callWith gives each parameter of a function the value that fits, or else its zero value.
func callWith(f reflect.Value, values ...any) error {
	var args []reflect.Value
	for in := range f.Type().Ins() {
		arg := reflect.Zero(in)
		if n := slices.IndexFunc(values, func(v any) bool { return reflect.TypeOf(v).AssignableTo(in) }); n >= 0 {
			arg = reflect.ValueOf(values[n])
		}
		args = append(args, arg)
	}
	results := f.Call(args)
	err, _ := results[len(results)-1].Interface().(error)
	return err
}

// lateReader is a provider that reads a body after the gate has closed.
type lateReader struct {
	Blobs

	gate *Gate
}

func (r *lateReader) Find(Call) (any, error) { return r, nil }

func (r *lateReader) Do(_ context.Context, request *HTTPRequest) (*HTTPResponse, error) {
	return &HTTPResponse{}, r.read(request.Body)
}

func (r *lateReader) Put(_ context.Context, _, _ string, body io.Reader, _ PutOptions) (BlobInfo, error) {
	return BlobInfo{}, r.read(body)
}

func (r *lateReader) read(body io.Reader) error {
	r.gate.OpenUntil(time.Now())
	defer r.gate.OpenUntil(time.Now().Add(time.Hour))
	_, err := io.ReadAll(body)
	return err
}

func TestStreamedBodiesWaitAtTheGate(t *testing.T) {
	provider := &lateReader{}
	s := endedSession(t, provider,
		&Grant{CapabilityId: TypeHTTP, ProviderType: TypeHTTP, Permissions: []string{HTTPAsk}},
		&Grant{CapabilityId: TypeBlob, ProviderType: TypeBlob, Permissions: []string{BlobWrite}})
	provider.gate = s.Gate
	_, request := s.Request(t.Context(), TypeHTTP, &HTTPRequest{Body: io.MultiReader()})
	_, blob := s.Blobs(TypeBlob).Put(t.Context(), "", "key", io.MultiReader(), PutOptions{})
	if !errors.Is(request, ErrWithheld) || !errors.Is(blob, ErrWithheld) {
		t.Errorf("the request got %v, and the blob %v", request, blob)
	}
}

func TestBodiesWaitForEarlyCommitsAndOnlyLargePartsAreStreams(t *testing.T) {
	for size, streams := range map[int]int{100: 0, 32 << 10: 1} {
		g, commit := NewGate(t.Context()), &lostCommit{}
		g.Commits = commit
		n, err := g.Body(t.Context(), io.MultiReader(strings.NewReader(strings.Repeat("x", size)))).Read(make([]byte, size))
		if n != 0 || !errors.Is(err, errLostCommit) || commit.streams != streams {
			t.Errorf("a part of %d bytes gives %d bytes and %v, as %d streams", size, n, err, commit.streams)
		}
	}
}
