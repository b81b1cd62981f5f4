package objects

import (
	"encoding/json"
	"testing"
)

// fetches says for some values whether a script may take them for a call of fetch.
var fetches = map[string]bool{
	`["Array",["fetch",["Array",[["Request",[{},null,["authorization","Basic eDp5","odd"]]]]]]]`: true,

	` ["fetch",[1]]`:                  true,
	`["Array",["f\u0065tch"]]`:        true,
	`["Array",[["Array",["fetch"]]]]`: true,
	`["Object",["no",["0","fetch"]]]`: true,
	` {"0":"fetch"}`:                  true,
	` ["add",[1]]`:                    false,
	`["Array",["add",["Array",[]]]]`:  false,
}

func TestOnlyCallsThatNameAnotherMethodAreNoFetch(t *testing.T) {
	for value, want := range fetches {
		if _, got := (&Call{Message: Message{Value: value}}).Fetch(); got != want {
			t.Errorf("%s: got %t", value, got)
		}
	}
}

func FuzzFetch(f *testing.F) {
	for value := range fetches {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		if _, isFetch := (&Call{Message: Message{Value: value}}).Fetch(); !isFetch && !json.Valid([]byte(value)) {
			t.Errorf("%q passes for the call of a method", value)
		}
	})
}
