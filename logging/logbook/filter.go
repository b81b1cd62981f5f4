package logbook

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// filter decides which entries a search finds.
type filter struct {
	*pb.SearchLogsRequest
	since, until int64 // Unix nanoseconds
	level        pb.LogLevel
	joins        bool // the lines of an error are one entry
	matches      func(text []byte) bool
	// part is in the folded bytes of each entry that has the text. Looking for it in a whole batch is
	// much faster than comparing the entries.
	part []byte
}

func newFilter(req *pb.SearchLogsRequest, keep time.Duration) *filter {
	f := &filter{SearchLogsRequest: req, until: math.MaxInt64, level: req.GetLevel(), matches: fact.Search(req.GetText())}
	if req.GetPeriod() != nil {
		keep = KeepSamples
	}
	nanos := func(t time.Time) int64 { return int64(t.Sub(time.Unix(0, 0))) } // it saturates
	if f.since = max(nanos(req.GetSince().AsTime()), nanos(time.Now().Add(-keep))); req.GetUntil() != nil {
		f.until = nanos(req.GetUntil().AsTime())
	}
	if f.joins = req.GetGroups() || req.GetGroupId() != ""; f.joins {
		f.level = Error
		return f // without a part: the text may be in another batch than the first line
	}
	hasCases := func(r rune) bool { return r > unicode.MaxASCII && unicode.SimpleFold(r) != r }
	for part := range strings.FieldsFuncSeq(req.GetText(), hasCases) {
		if len(part) > len(f.part) {
			f.part = foldASCII(nil, []byte(part))
		}
	}
	return f
}

// sift returns the entries of some batches that a search finds. Instances have their gaps only in
// the notable track.
func (f *filter) sift(with *buffers, content []byte, isNotable bool) (found []sourced) {
	sources, rare := map[string]*pb.LogSource{}, rarestOf(f.part, content)
	for encoded, some := range batches(content) {
		source := sources[string(encoded)]
		if source == nil {
			source = &pb.LogSource{}
			_ = proto.Unmarshal(encoded, source) // entries without a source are better than none
			sources[string(encoded)] = source
		}
		if !f.hasSource(source) {
			continue
		}
		if len(f.part) > 0 {
			if with.lower = foldASCII(with.lower, some); !isNotable && len(encoded) > 0 && !contains(with.lower, f.part, rare) {
				continue
			}
		}
		for at, e := range entries(some) {
			if f.joins || f.has(e, len(f.part) == 0 || contains(with.lower[at:at+len(e)], f.part, rare)) {
				found = append(found, sourced{e, source})
			}
		}
	}
	if f.joins {
		return slices.DeleteFunc(joined(found), func(e sourced) bool { return !f.has(e.stored, true) })
	}
	return found
}

// rarestOf returns the position of the byte of a folded part that seems to be the rarest in a text.
func rarestOf(part, text []byte) (rarest int) {
	var counts [256]int
	for _, c := range text[:min(len(text), 8<<10)] {
		counts[c|0x20]++
	}
	for n, c := range part {
		if counts[c] < counts[part[rarest]] {
			rarest = n
		}
	}
	return rarest
}

// contains is like [bytes.Contains], which is slow if the first byte of the part is common.
func contains(text, part []byte, rare int) bool {
	for len(text) >= len(part) {
		n := bytes.IndexByte(text[rare:], part[rare])
		if n < 0 || bytes.HasPrefix(text[n:], part) {
			return n >= 0
		}
		text = text[n+1:]
	}
	return false
}

// foldASCII returns a copy in which the cases of ASCII letters are equal, as are some other bytes.
func foldASCII(to, from []byte) []byte {
	to = slices.Grow(to[:0], len(from))[:len(from)]
	rest := to
	for ; len(from) >= 8 && len(rest) >= 8; from, rest = from[8:], rest[8:] {
		binary.LittleEndian.PutUint64(rest, binary.LittleEndian.Uint64(from)|0x2020202020202020)
	}
	for n, c := range from {
		rest[n] = c | 0x20
	}
	return to
}

func (f *filter) onlyNotable() bool {
	const maintenance = 503 // such answers are routine
	return f.level == Error || f.GetSlow() || f.GetStatus() == 5 || f.GetStatus() >= 500 && f.GetStatus() != maintenance
}

// hasSource reports whether the entries of a source count. Gaps of a whole track have no name.
func (f *filter) hasSource(s *pb.LogSource) bool {
	return s.GetName()+s.GetInstanceId() == "" || cmp.Or(f.GetName(), s.GetName()) == s.GetName() &&
		cmp.Or(f.GetRelease(), s.GetRelease()) == s.GetRelease() &&
		(len(f.GetInstanceIds()) == 0 || slices.Contains(f.GetInstanceIds(), s.GetInstanceId()))
}

func (f *filter) has(e stored, hasPart bool) bool {
	if !hasPart && e.kind() != Gap || e.time() < f.since || e.time() >= f.until {
		return false
	}
	return e.kind() == Gap || f.hasNumbers(e) && f.hasTexts(e)
}

func (f *filter) hasNumbers(e stored) bool {
	if f.GetSlow() && e.kind() != Statement {
		if took, _, _ := e.numbers(); e.kind() != Request || took < SlowRequest {
			return false
		}
	}
	return e.level() >= f.level && (len(f.GetKinds()) == 0 || slices.Contains(f.GetKinds(), e.kind())) &&
		(f.GetStatus() == 0 || f.GetStatus() == e.status() || f.GetStatus() == e.status()/100)
}

func (f *filter) hasTexts(e stored) bool {
	id, text, _, _ := e.fields()
	switch _, path, _ := bytes.Cut(text, []byte(" ")); {
	case f.GetRequestId() != "" && f.GetRequestId() != string(id),
		f.GetPath() != "" && (e.kind() != Request || !bytes.HasPrefix(path, []byte(f.GetPath()))),
		f.GetGroupId() != "" && f.GetGroupId() != groupID(shapeOf(nil, e)):
		return false
	}
	return f.matches(text) || f.GetText() == string(id) || f.matches([]byte(e.detail().GetError()))
}

// ParseLevel returns the level with a name, or 0 for an empty one.
func ParseLevel(text string) (pb.LogLevel, error) {
	text = strings.TrimSpace(text)
	level := levelNamed([]byte(text))
	if level == 0 && text != "" {
		return 0, errors.New("must be debug, info, warn or error")
	}
	return level, nil
}

// ParseStatus returns the status of a search for a text such as 404 or 5xx, or 0 for an empty one.
func ParseStatus(text string) (uint32, error) {
	text = strings.ToLower(strings.TrimSpace(text))
	if !statusPattern.MatchString(text) {
		return 0, errors.New("must be a status such as 404, or a class such as 5xx")
	}
	n, err := strconv.ParseUint("0"+strings.TrimSuffix(text, "xx"), 10, 32)
	return uint32(n), err
}

var statusPattern = regexp.MustCompile(`^([1-9](xx|\d\d))?$`)

// ParsePath returns the beginning of a path as entries have it.
func ParsePath(text string) string {
	if text = strings.TrimSpace(text); text == "" {
		return ""
	}
	if u, err := url.Parse(text); err == nil {
		text = u.EscapedPath()
	}
	return "/" + strings.TrimSuffix(strings.TrimPrefix(text, "/"), "*")
}
