package secrethistory

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// after returns a secret after some changes, one each second. "a@1" is the value a from the release
// 1, and "a" was set by hand or by version 0.7.
func after(changes string) *pb.Secret {
	all := map[string]*pb.Secret{}
	for n, change := range strings.Fields(changes) {
		value, id, deployed := strings.Cut(change, "@")
		all["key"] = Replace(all, &pb.Secret{
			Name: "key", Value: value, Deployed: deployed, ReleaseId: id, ChangedAt: timestamppb.New(time.Unix(int64(n), 0)),
		})
	}
	return all["key"]
}

func text(s *pb.Secret) (all string) {
	for _, v := range values(s) {
		all += v.GetValue()
	}
	return all
}

func TestDeployNeedsConsentOnlyWhereSomebodyHasSetAValue(t *testing.T) {
	for changes, want := range map[string]bool{
		"": false, "a": false, "b": true, "b@1": false, "a@1 b@2": false, "a@1 b": true, "a@1 b c@2": true, "b c@2": false,
	} {
		if got := Guards(after(changes), "a"); got != want {
			t.Errorf("after %q: guarded is %v, want %v", changes, got, want)
		}
	}
}

func TestRollbackStopsAtAValueThatWasSetByHand(t *testing.T) {
	for changes, want := range map[string]string{
		"a@1 b@2 c@3": "a", "a@1 b": "b", "a@1 b c@2": "b", "a@1 b@2 c": "c", "a b@2": "a", "b@2": "b", "a@0 b@1": "b",
	} {
		if got := text(Without(after(changes), func(id string) bool { return id > "1" })); got != want {
			t.Errorf("after %q: a rollback to release 1 gives %s, want %s", changes, got, want)
		}
	}
}

func TestValueExpiresByTheTimeOfItsReplacement(t *testing.T) {
	for before, want := range []string{"", "", "cb", "c"} {
		if got := text(Expire(after("a b c"), time.Unix(int64(before), 0))); got != want {
			t.Errorf("before second %d: %q is left, want %q", before, got, want)
		}
	}
}

func TestEarlierValuesAreBoundedWithoutPushingOutOthers(t *testing.T) {
	if got := text(after("a a@1 b b@2")); got != "ba" {
		t.Errorf("repeated values give %s", got)
	}
	if got := len(after(strings.Repeat("a b ", mostValues)).GetEarlier()); got != mostValues {
		t.Errorf("%d small values are kept", got)
	}
	all, kept := map[string]*pb.Secret{}, ""
	for n := range 5 {
		name := fmt.Sprint(n)
		for _, letter := range []string{"a", "b", "c", "d"} {
			all[name] = Replace(all, &pb.Secret{Name: name, Value: strings.Repeat(letter, 64<<10)})
		}
		kept += fmt.Sprint(len(all[name].GetEarlier()))
	}
	if kept != "22210" {
		t.Errorf("the secrets keep %s large values", kept)
	}
}

func TestOneAppLeavesRoomForTheEarlierValuesOfOthers(t *testing.T) {
	all := map[string]*pb.Secret{}
	for _, name := range []string{"big.1", "big.2", "big.3", "big.4", "big.5", "shop.key"} {
		for _, letter := range []string{"a", "b", "c"} {
			all[name] = Replace(all, &pb.Secret{Name: name, Value: strings.Repeat(letter, 63<<10)})
		}
	}
	if got := len(all["shop.key"].GetEarlier()); got != 2 {
		t.Errorf("the other app keeps %d values", got)
	}
}
