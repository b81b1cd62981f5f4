package jshttp

import (
	"context"
	"errors"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// toComponent returns the transport to a service of [native.Components].
func toComponent(run *native.Run, service string) transport {
	components, cause, beforeSnapshot := run.Components, run.Cause(), run.BeforeSnapshot
	session, noSession := run.GrantedLater()
	return func(ctx context.Context, r *capability.HTTPRequest) (*capability.HTTPResponse, error) {
		if components == nil {
			return nil, errors.New("this guest is not a component of an app")
		}
		if service != native.AssetsComponent {
			if noSession != nil {
				return nil, noSession
			}
			if err := session.MayCall(httpCapability, service); err != nil {
				return nil, err
			}
			if err := session.Gate.Pass(ctx); err != nil { // the request may have waited for others
				return nil, err
			}
			if beforeSnapshot && session.Watch != nil { // its answer would become a part of a warm guest
				session.Watch(capability.Step{Type: "call", Operation: service})
			}
			r.Body = session.Gate.Body(ctx, r.Body)
		}
		return components.Fetch(ctx, service, cause, r)
	}
}
