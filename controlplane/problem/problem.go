package problem

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Levels of problems. A note needs no action, so it causes no alert.
const (
	Critical = "critical"
	Warning  = "warning"
	Note     = "note"
)

// mostOfKind limits the problems of one kind and level. One more stands for the rest.
const mostOfKind = 20

// List is a list of problems.
type List []*pb.Problem

// Key identifies a problem while it lasts.
func Key(p *pb.Problem) string { return p.GetKind() + " " + p.GetSubject() }

// Add appends a problem, and returns it.
func (l *List) Add(level, kind, subject, link, format string, args ...any) *pb.Problem {
	*l = append(*l, &pb.Problem{Level: level, Kind: kind, Subject: subject, Link: link, Text: textOf(format, args...)})
	return (*l)[len(*l)-1]
}

func textOf(format string, args ...any) string {
	return strings.ToValidUTF8(fmt.Sprintf(format, args...), "?")
}

// find returns the first problem with a kind and a subject, or nil.
func (l List) find(kind, subject string) *pb.Problem {
	for _, p := range l {
		if p.GetKind() == kind && p.GetSubject() == subject {
			return p
		}
	}
	return nil
}

// MutePreviews turns the problems of previews into notes.
func (l List) MutePreviews(isPreview func(app string) bool) {
	for _, p := range l {
		if p.GetApp() != "" && isPreview(p.GetApp()) {
			p.Level = Note
		}
	}
}

// amounts matches the numbers in a text, with their plurals. They change while a problem lasts.
var amounts = regexp.MustCompile(` \d[\d.,]*\w*( \w+)?`)

// AddTexts appends a problem for each text, which also identifies it.
func (l *List) AddTexts(level, kind string, texts ...string) {
	for _, text := range texts {
		l.Add(level, kind, fmt.Sprintf("%.6x", sha256.Sum256([]byte(amounts.ReplaceAllString(text, "")))), "", "%s", text)
	}
}

// Texts returns the texts.
func (l List) Texts() (all []string) {
	for _, p := range l {
		all = append(all, p.GetText())
	}
	return all
}

// Tells reports whether a problem is over if the list lacks it. Some can't be checked during
// others.
func (l List) Tells(p *pb.Problem) bool {
	has := func(kind, subject string) bool { return l.find(kind, subject) != nil }
	switch p.GetKind() {
	case Node:
		return true
	case Quota, Job:
		return !has(Quorum, "") && !has(Unchecked, "")
	}
	return !has(Quorum, "")
}

// After returns the list in order, the worst first, as the successor of an earlier one.
func (l List) After(earlier List, now time.Time) (all List) {
	key := func(p *pb.Problem) string { return fmt.Sprint(Key(p), p.GetLevel() == Note) } // time as a note doesn't count
	since := map[string]*timestamppb.Timestamp{}
	for _, p := range earlier {
		since[key(p)] = p.GetSince()
	}
	rank := func(p *pb.Problem) int {
		return slices.Index([]string{Critical, Warning, Note}, p.GetLevel())*len(Kinds) + Rank(p.GetKind())
	}
	slices.SortStableFunc(l, func(x, y *pb.Problem) int { return rank(x) - rank(y) })
	total, seen := map[int]int{}, map[int]int{}
	for _, p := range l {
		total[rank(p)]++
	}
	for _, p := range l {
		if seen[rank(p)]++; seen[rank(p)] <= mostOfKind {
			all = append(all, p)
		} else if seen[rank(p)] == mostOfKind+1 {
			all.Add(p.GetLevel(), p.GetKind(), "more "+p.GetLevel(), "", "Further problems of the kind %s: %d", p.GetKind(),
				total[rank(p)]-mostOfKind)
		}
	}
	for _, p := range all {
		p.Since = cmp.Or(since[key(p)], p.GetSince(), timestamppb.New(now))
	}
	return all
}
