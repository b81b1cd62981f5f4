package meter

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

// app returns a module with an engine's code, and its own data and globals. more sections follow
// those that they belong to.
func app(data string, value byte, more ...section) []byte {
	sections := []section{
		{secType, []byte{1, typeFunc, 0, 1, typeI32}},
		{secFunction, []byte{1, 0}},
		{secMemory, []byte{1, 0, 1}},
		{secGlobal, []byte{2, typeI32, 1, opI32Const, value, opEnd, typeF64, 1, 0x44, 0, 0, 0, 0, 0, 0, value, 0x40, opEnd}},
		{secExport, []byte{1, 1, 'f', 0, 0}},
		{secCode, wasmbin.AppendSized([]byte{1}, []byte{0, opGlobalGet, 0, opEnd})},
		{secData, wasmbin.AppendSized([]byte{1, 0, opI32Const, 8, opEnd}, []byte(data))},
	}
	for _, s := range more {
		n := slices.IndexFunc(sections, func(other section) bool { return order[other.id] >= order[s.id] })
		if sections[n].id == s.id {
			sections[n] = s
		} else {
			sections = slices.Insert(sections, n, s)
		}
	}
	wasm := slices.Clone(header)
	for _, s := range sections {
		wasm = wasmbin.AppendSection(wasm, s.id, s.body)
	}
	return wasm
}

func TestAppsWithTheSameEngineHaveTheSameCode(t *testing.T) {
	one, first, ok := Split(app("one", 1))
	two, second, ok2 := Split(app("another one", 2, section{secMemory, []byte{1, 0, 3}}, section{secCount, []byte{1}},
		section{secCustom, []byte("\x09producersX")}))
	if !ok || !ok2 || !bytes.Equal(one, two) {
		t.Errorf("the code differs:\n%x\n%x", one, two)
	}
	if string(first.Segments[0].Bytes) != "one" || string(second.Segments[0].Bytes) != "another one" ||
		first.Pages != 1 || second.Pages != 3 ||
		first.Segments[0].Offset != 8 || len(first.Globals) != 2 || second.Globals[0] != (Initial{Global(0), 2}) {
		t.Errorf("the images are %v and %v", first, second)
	}
}

// The compiler must still see what is wrong with them.
func TestInvalidMemoriesStayInTheCode(t *testing.T) {
	for name, memory := range map[string][]byte{
		"more than its maximum": {1, 1, 3, 2},
		"more than 4 GiB":       {1, 0, 0x81, 0x80, 0x04},
		"shared":                {1, 3, 1, 2},
		"cut off":               {1, 1, 1},
	} {
		code, image, ok := Split(app("data", 1, section{secMemory, memory}))
		if ok && (image.Pages > 0 || !bytes.Contains(code, memory)) {
			t.Errorf("%s: the image has %d pages, and the code is %x", name, image.Pages, code)
		}
	}
}

func TestModulesThatNeedTheirDataKeepIt(t *testing.T) {
	for name, more := range map[string][]section{
		"a start function": {{secFunction, []byte{2, 0, 1}}, {secType, []byte{2, typeFunc, 0, 1, typeI32, typeFunc, 0, 0}},
			{secStart, []byte{1}}, {secCode, []byte{2, 4, 0, opGlobalGet, 0, opEnd, 2, 0, opEnd}}},
		"a passive segment":             {{secData, []byte{1, 1, 1, 'x'}}},
		"no memory":                     {{secMemory, []byte{0}}},
		"another number of segments":    {{secCount, []byte{2}}},
		"a segment that isn't complete": {{secData, []byte{1, 0, opI32Const, 8, opEnd, 2, 'x'}}},
	} {
		if _, _, ok := Split(app("data", 1, more...)); ok {
			t.Errorf("with %s, the module loses its data", name)
		}
	}
	drops := app("data", 1, section{secCount, []byte{1}},
		section{secCode, []byte{1, 7, 0, opMisc, miscDataDrop, 0, opGlobalGet, 0, opEnd}})
	code, _, ok := Split(drops)
	if !ok {
		t.Fatal("the code was read")
	}
	if _, err := Rewrite(code); !errors.Is(err, ErrNeedsData) {
		t.Errorf("code that refers to data was rewritten without it: %v", err)
	}
	if _, err := Rewrite(drops); err != nil {
		t.Error(err)
	}
}
