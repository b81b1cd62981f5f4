package scope

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// maxApps limits the names of one token.
const maxApps = 100

// Apps holds the names of the apps that a token is for. Each may end with a star. Without any, the
// token is for the whole cluster.
type Apps []string

// Of returns the apps of the user who makes a call.
func Of(ctx context.Context) Apps {
	caller, _ := rpc.CallerOf(ctx)
	return caller.User.GetApps()
}

// Validate returns an error unless a token with a role can be limited to the apps.
func (apps Apps) Validate(role string) error {
	if len(apps) > 0 && rpc.RoleOf(role) == pb.Caller_CALLER_ADMIN {
		return rpc.Errorf(rpc.InvalidRequest, "an admin manages the whole cluster; give a token for apps the role operator or viewer")
	} else if len(apps) > maxApps {
		return rpc.Errorf(rpc.InvalidRequest, "%d apps: a token has at most %d; a name may end with *", len(apps), maxApps)
	}
	for _, name := range apps {
		example := strings.TrimSuffix(name, OnlyPreviews)
		if prefix, open := strings.CutSuffix(name, "*"); open {
			example = prefix + "a"
		}
		if fact.ValidateAppName(example) != nil {
			return rpc.Errorf(rpc.InvalidRequest, "app %.80q: want the name of an app, or its beginning and a *", name)
		}
	}
	return nil
}

// Own reports whether all that a name stands for is named after the apps. It may end with a star.
func (apps Apps) Own(name string) bool {
	app := appOf(name)
	return len(apps) == 0 || app != "" && slices.ContainsFunc(apps, func(own string) bool {
		prefix, open := strings.CutSuffix(own, "*")
		return app == own || open && strings.HasPrefix(app, prefix)
	})
}

// appOf returns the app that something is named after.
func appOf(name string) string { return name[:strings.IndexAny(name+".", "./")] }

// Check returns an error unless the apps own something with a name.
func (apps Apps) Check(what, name string) error {
	if apps.Own(name) {
		return nil
	}
	if slices.Contains(apps, appOf(name)+OnlyPreviews) {
		return apps.refusal("can't use %s %.80q, but only previews; deploy one with `wasmatrix deploy --preview NAME`", what, name)
	}
	return apps.refusal("can't use %s %.80q, but only what is named APP or APP.NAME", what, name)
}

// CheckInstance returns an error unless an instance belongs to the apps or their previews.
func (apps Apps) CheckInstance(i *pb.Instance) error {
	if apps.ownInstance(i) {
		return nil
	}
	return apps.refusal("can't see this instance")
}

func (apps Apps) refusal(format string, args ...any) error {
	return rpc.Errorf(rpc.PermissionDenied, "the token is only for the app %s, so it %s", strings.Join(apps, " or "),
		fmt.Sprintf(format, args...))
}
