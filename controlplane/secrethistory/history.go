package secrethistory

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// mostValues is how many earlier values a secret keeps.
	mostValues = 20
	// bytesOfApp limits them for the secrets APP.NAME, so that an app leaves room for the others.
	bytesOfApp = 160 << 10
	// bytesOfAll limits them for all secrets, because a backup of the metadata is one message.
	bytesOfAll = 512 << 10
)

// Current returns a copy of a secret without its earlier values, or nil for nil.
func Current(s *pb.Secret) *pb.Secret {
	if s = proto.CloneOf(s); s != nil {
		s.Earlier = nil
	}
	return s
}

// Replace returns the next value of a secret, with as many earlier values as fit. It takes none
// from the other secrets in all, which may be those of other apps.
func Replace(all map[string]*pb.Secret, next *pb.Secret) *pb.Secret {
	next = Current(next)
	old := all[next.GetName()]
	next.Earlier = slices.Clone(old.GetEarlier())
	if old != nil && old.GetValue() != next.GetValue() {
		next.Earlier = slices.Insert(next.Earlier, 0, Current(old))
	}
	room, roomOfApp := bytesOfAll, bytesOfApp
	app, _, _ := strings.Cut(next.GetName(), ".")
	for name, other := range all {
		if name == next.GetName() {
			continue
		}
		room -= earlierBytes(other)
		if fact.NamedAfter(app, name) {
			roomOfApp -= earlierBytes(other)
		}
	}
	for n := len(next.Earlier); n > mostValues || n > 0 && earlierBytes(next) > min(room, roomOfApp); n-- {
		next.Earlier = next.Earlier[:n-1]
	}
	return next
}

func earlierBytes(s *pb.Secret) int { return proto.Size(&pb.Secret{Earlier: s.GetEarlier()}) }

// Expire returns a secret without the values that were replaced before a time, or nil if it has
// none of those.
func Expire(s *pb.Secret, before time.Time) *pb.Secret {
	n := slices.IndexFunc(values(s), func(v *pb.Secret) bool { return v.GetChangedAt().AsTime().Before(before) })
	if n < 0 || n == len(s.GetEarlier()) {
		return nil
	}
	left := Current(s)
	left.Earlier = s.GetEarlier()[:n]
	return left
}

// Guards reports whether a deploy needs the user's consent to give a secret another value. It does
// if the current value didn't come with a deploy, or if somebody has replaced the new one by hand.
func Guards(s *pb.Secret, value string) bool {
	if s == nil || s.GetValue() == value {
		return false
	}
	all := values(s)
	for n, earlier := range s.GetEarlier() {
		if earlier.GetValue() == value && ByHand(all[n]) {
			return true
		}
	}
	return !s.GetDeployed()
}

// ByHand reports whether neither a deploy nor a rollback is known to have stored a value.
func ByHand(s *pb.Secret) bool { return !s.GetDeployed() && s.GetReleaseId() == "" }

// Without returns the value that a secret would have without some releases. It goes back no further
// than to a value that was set in another way, or to the oldest one that is kept.
func Without(s *pb.Secret, undone func(releaseID string) bool) *pb.Secret {
	all := values(s)
	for len(all) > 1 && undone(all[0].GetReleaseId()) {
		all = all[1:]
	}
	return Current(all[0])
}

// TakeBack returns a secret as it was before its last change, or nil unless it had this version
// then. An older value may have been replaced because it has leaked.
func TakeBack(s *pb.Secret, version string) *pb.Secret {
	earlier := s.GetEarlier()
	if len(earlier) == 0 || earlier[0].GetVersion() != version {
		return nil
	}
	then := Current(earlier[0])
	then.Earlier = earlier[1:]
	return then
}

// values returns the current and the earlier values, newest first.
func values(s *pb.Secret) []*pb.Secret { return slices.Concat([]*pb.Secret{s}, s.GetEarlier()) }
