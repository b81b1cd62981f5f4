package bindings_test

import (
	"context"
	"encoding/json"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/js/bindings"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// direct is a guest that nothing interrupts.
type direct struct{ native.Guest }

func (direct) Yield()                           {}
func (direct) Block(wait func())                { wait() }
func (direct) Charge(time.Duration)             {}
func (direct) AwaitFiles(context.Context) error { return nil }

// The fuzz target of package js rarely gets past the options of these functions. An input is a name
// and a list of arguments in JSON. Each result in JSON must be valid.
func FuzzGrantedCalls(f *testing.F) {
	upload := idOf(0, "U")
	for _, call := range []string{
		`d1Run ["", "arrays", ["CREATE TABLE IF NOT EXISTS t (n); INSERT INTO t VALUES (?) RETURNING n, x'00', 1.5", ["a"]]]`,
		`d1Run ["", "first", ["SELECT 1 AS \"a\nb\", CAST(x'ff01' AS TEXT)", [], "DELETE FROM t RETURNING * LIMIT ?", [1]]]`,
		`kvPut ["", "k", "value", "{\"a\":1}", 2000000000]`, `kvGet ["", "k", "GET"]`, `kvList ["", "", "aw==", 1]`,
		`kvDelete ["", "k"]`,
		`r2Put ["", "a/k", "abc", "{\"customMetadata\":{\"A\":\"b\"},\"checksums\":{},\"onlyIf\":{\"noneMatch\":[\"x\"]}}"]`,
		`r2Get ["", "a/k", "{\"range\":{\"offset\":1,\"length\":1},\"onlyIf\":{\"after\":1,\"seconds\":true}}"]`,
		`r2Get ["", "a/k", "{\"range\":{\"suffix\":-1},\"header\":true}"]`, `r2Head ["", "a/k"]`, `r2Delete ["", ["b"]]`,
		`r2List ["", "{\"delimiter\":\"/\",\"cursor\":\"cA==\",\"limit\":1,\"httpMetadata\":true}"]`,
		`r2CreateUpload ["", "k", "{}"]`, `r2UploadPart ["", "k", "` + upload + `", 1, "a"]`,
		`r2AbortUpload ["", "b", "` + upload + `"]`,
		`r2CompleteUpload ["", "k", "` + upload + `", "[{\"partNumber\":1,\"etag\":\"a\"}]"]`,
		`queueSend ["q", ["a", "text", 1]]`, `queueJob []`,
		`cachePut ["", "u", ["authorization", "a"], 200, ["cache-control", "s-maxage=600", "etag", "\"a\"", "age", "1"], "abc"]`,
		`cacheMatch ["", "u", ["if-none-match", "\"b\""], "{\"offset\":1,\"length\":5}"]`, `cacheDelete ["", "v"]`,
	} {
		name, args, _ := strings.Cut(call, " ")
		f.Add(name, args)
	}
	p := openProviders(f, true)
	p.putBlob(reserved+"uploads/"+upload, "k", capability.PutOptions{})
	f.Fuzz(func(t *testing.T, name, args string) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second) // SQL may compute forever
		defer cancel()
		call := native.Call{Run: &native.Run{
			Guest: direct{}, Ctx: ctx, Session: p.Session(), Stdin: strings.NewReader(args), Stderr: io.Discard, MemoryLimit: 8 << 20,
			Streaks: new(native.Streaks),
		}}
		defer call.Session.Close()
		defer call.Close()
		function, overlaps := bindings.Overlapping[name]
		if !overlaps {
			function = bindings.Functions[name]
		}
		if function == nil || json.Unmarshal([]byte(args), &call.Args) != nil {
			return
		}
		result, err := call.Invoke(function)
		if ticket, ok := result.(int); ok && overlaps {
			call.Args = []any{float64(ticket)}
			result, err = call.Invoke(native.Redeem)
		}
		if text, ok := result.(native.JSON); ok && err == nil && !json.Valid(text) {
			t.Errorf("the result is %s", text)
		}
	})
}
