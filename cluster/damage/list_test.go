package damage

import (
	"errors"
	"slices"
	"testing"
)

func TestEachChangeOfAPartIsToldOnce(t *testing.T) {
	var told []State
	l := List{Tell: func(f Finding) { told = append(told, f.State) }}
	cause := errors.New("block 7 has a wrong checksum")
	l.Healed("database shop")
	l.Lost("database shop")
	l.Found("database shop", cause)
	l.Found("database shop", cause)
	l.Lost("database shop")
	l.Found("database shop", cause)
	l.Healed("database shop")
	l.Found("database shop", cause)
	if want := []State{Found, Lost, Healed, Found}; !slices.Equal(told, want) {
		t.Errorf("told %v, want %v", told, want)
	}
}

func TestWatchListsPartsThatWereHealedMeanwhile(t *testing.T) {
	var l List
	cause := errors.New("it is cut")
	l.Found("before", cause)
	l.Healed("before")
	l.Found("still", cause)
	since := l.Watch()
	l.Found("meanwhile", cause)
	l.Healed("meanwhile")
	if got := since(); len(got) != 2 || got[0].Part != "meanwhile" || got[1].Part != "still" {
		t.Errorf("since the watch began: %+v", got)
	}
	if got := l.Open(); len(got) != 1 || got[0].Part != "still" {
		t.Errorf("open: %+v", got)
	}
}
