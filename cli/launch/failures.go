package launch

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func lacksModule(failures []*pb.StartFailure) bool {
	other := func(f *pb.StartFailure) bool { return f.GetErrorCode() != string(rpc.ModuleNotFound) }
	return len(failures) > 0 && !slices.ContainsFunc(failures, other)
}

func idsOf(failures []*pb.StartFailure) []string {
	ids := make([]string, 0, len(failures))
	for _, f := range failures {
		ids = append(ids, f.GetInstanceId())
	}
	return ids
}

// withIDs adds the instance id to an error, because the instance may have started anyway. A
// repeated command with that id doesn't start a second one.
func withIDs(err error, ids []string) error {
	e := rpc.FromError(err)
	if len(ids) == 1 {
		return e.With("instance_id", ids[0])
	}
	return e
}

// FailureOf combines the errors of several starts. The most frequent one becomes the message.
func FailureOf(failures []*pb.StartFailure, asked int) error {
	if len(failures) == 0 {
		return nil
	}
	type kind struct{ code, message string }
	count := map[kind]int{}
	for _, f := range failures {
		count[kind{f.GetErrorCode(), f.GetMessage()}]++
	}
	worst := slices.MaxFunc(slices.Collect(maps.Keys(count)), func(a, b kind) int {
		if count[a] != count[b] {
			return count[a] - count[b]
		}
		return strings.Compare(b.message, a.message)
	})
	message := worst.message
	if asked > 1 {
		message = fmt.Sprintf("%d of %d instances did not start: %s", len(failures), asked, message)
	}
	e := rpc.Errorf(rpc.Code(worst.code), "%s", message)
	e.Details = make(map[string]string, len(failures))
	for _, f := range failures {
		e.Details[f.GetInstanceId()] = f.GetErrorCode() + ": " + f.GetMessage()
	}
	return e
}

// CrashOf returns an error if an instance has already crashed.
func CrashOf(started []*pb.Instance) error {
	var crashed []*pb.Instance
	for _, i := range started {
		if i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_CRASHED {
			crashed = append(crashed, i)
		}
	}
	if len(crashed) == 0 {
		return nil
	}
	first := crashed[0]
	message := fmt.Sprintf("instance %s crashed immediately: %s", first.GetInstanceId(), view.LastWord(api.FromInstance(first)))
	if len(started) > 1 {
		message = fmt.Sprintf("%d of %d instances crashed immediately; %s: %s",
			len(crashed), len(started), first.GetInstanceId(), view.LastWord(api.FromInstance(first)))
	}
	message += fmt.Sprintf("; run `wasmatrix logs %s` to see its output", first.GetInstanceId())
	return rpc.Errorf(rpc.InvalidRequest, "%s", message).With("instance_id", first.GetInstanceId()).With("status", "crashed")
}
