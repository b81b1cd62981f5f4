package main

import (
	"strings"
	"testing"
)

func TestReportShowsSummariesAndFailuresAndTimesWhatRan(t *testing.T) {
	const events = `no JSON
{"Action":"build-output","Output":"syntax error\n"}
{"Action":"output","Package":"bad","Test":"TestFine","Output":"    noise\n"}
{"Action":"output","Package":"bad","Test":"TestFine","Output":"WARNING: DATA RACE\n"}
{"Action":"pass","Package":"bad","Test":"TestFine","Elapsed":1}
{"Action":"output","Package":"good","Test":"TestA/b","Output":"noise\n"}
{"Action":"pass","Package":"good","Test":"TestA/b","Elapsed":2}
{"Action":"pass","Package":"good","Test":"TestA"}
{"Action":"output","Package":"good","Output":"ok good 2s\n"}
{"Action":"pass","Package":"good"}
{"Action":"pass","Package":"old","Test":"TestOld","Elapsed":9}
{"Action":"output","Package":"old","Output":"ok old (cached)\n"}
{"Action":"pass","Package":"old"}
{"Action":"skip","Package":"bad","Test":"TestHangs"}
{"Action":"run","Package":"bad","Test":"TestHangs"}
{"Action":"output","Package":"bad","Test":"TestHangs","Output":"    last words\n"}
{"Action":"output","Package":"bad","Output":"FAIL bad\n"}
{"Action":"fail","Package":"bad"}
`
	const want = `no JSON
syntax error
ok good 2s
ok old (cached)
=== NAME  TestFine
WARNING: DATA RACE
=== NAME  TestHangs
    last words
FAIL bad
`
	var out, times strings.Builder
	if err := (report{out: &out, times: &times}).read(strings.NewReader(events)); err != nil {
		t.Fatal(err)
	}
	if out.String() != want {
		t.Errorf("the output is:\n%s", &out)
	}
	if times.String() != "    2.0 s  good TestA\n    1.0 s  bad TestFine\nskip bad TestHangs: no reason\n" {
		t.Errorf("the times are:\n%s", &times)
	}
}

func TestErrorsFollowTheVerdictAgain(t *testing.T) {
	const events = `{"Action":"output","Package":"p","Test":"TestA","Output":"    got 1,\n","OutputType":"error"}
{"Action":"output","Package":"p","Test":"TestA","Output":"    want 2\n","OutputType":"error-continue"}
{"Action":"output","Package":"p","Test":"TestA","Output":"    a long log\n"}
{"Action":"output","Package":"p","Test":"TestA","Output":"--- FAIL: TestA\n","OutputType":"frame"}
{"Action":"fail","Package":"p"}
`
	var out, times strings.Builder
	if err := (report{out: &out, times: &times}).read(strings.NewReader(events)); err != nil {
		t.Fatal(err)
	}
	if !strings.HasSuffix(out.String(), "a long log\n--- FAIL: TestA\n    got 1,\n    want 2\n") {
		t.Errorf("the output is:\n%s", &out)
	}
}

func TestCachedSkipsAreListedWithTheirReasons(t *testing.T) {
	const events = `{"Action":"output","Package":"p","Test":"TestA/b","Output":"    a_test.go:1: starting\n"}
{"Action":"output","Package":"p","Test":"TestA/b","Output":"    a_test.go:2: needs root\n"}
{"Action":"output","Package":"p","Test":"TestA/b","Output":"--- SKIP: TestA/b\n"}
{"Action":"skip","Package":"p","Test":"TestA/b"}
{"Action":"output","Package":"p","Output":"ok p (cached)\n"}
{"Action":"pass","Package":"p"}
{"Action":"skip","Package":"without/tests"}
`
	var out, times strings.Builder
	err := report{out: &out, times: &times}.read(strings.NewReader(events))
	if err != nil || times.String() != "skip p TestA/b: needs root\n" {
		t.Errorf("got %q and %v", &times, err)
	}
}
