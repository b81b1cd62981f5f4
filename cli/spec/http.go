package spec

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/urfave/cli/v2"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// httpFlags returns the flags for instances that serve HTTP requests.
func httpFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringSliceFlag{
			Name: "http", EnvVars: flags.Env("http"),
			Usage: "serve HTTP requests for this `[HOST]/PATH` and all paths below it, on the --ingress-port of every node; " +
				"the value internal accepts only calls from other apps; repeatable",
		},
		&cli.BoolFlag{
			Name: "http-reuse", EnvVars: flags.Env("http-reuse"),
			Usage: "reuse guests as a pool, instead of starting a fresh guest for each HTTP request",
		},
		&cli.StringFlag{
			Name: "http-check", EnvVars: flags.Env("http-check"),
			Usage: "readiness check: a new instance gets requests once this `PATH` returns status 2xx or 3xx, and fails if that " +
				"takes longer than --start-timeout",
		},
		&cli.GenericFlag{
			Name: "start-timeout", Value: flags.Duration(0), EnvVars: flags.Env("start-timeout"),
			Usage: "the `TIME` that a new instance may take to listen and to pass its --http-check. 0s means 5m to listen, " +
				"and then 1m for the check, but less for a new version of a process that makes no progress",
		},
		&cli.StringFlag{
			Name: "http-max-body", Value: "128MiB", EnvVars: flags.Env("http-max-body"),
			Usage: "maximum `SIZE` of the body of a request; larger ones get status 413",
		},
		&cli.StringSliceFlag{
			Name: "warm", EnvVars: flags.Env("warm"),
			Usage: "start fresh guests as copies of a guest that was warmed up with GET `PATH`, so that they respond " +
				"faster; repeatable",
		},
	}
}

// readRoutes copies the routes of --http into a spec.
func readRoutes(c *cli.Context, spec *pb.InstanceSpec) error {
	spec.HttpReuse, spec.HttpCheck = c.Bool("http-reuse"), c.String("http-check")
	spec.Warm = c.StringSlice("warm")
	switch timeout := c.Duration("start-timeout"); {
	case timeout < 0:
		return usage.Errorf(c, "--start-timeout %s: must not be negative", timeout)
	case timeout > 0:
		spec.StartTimeout = durationpb.New(timeout)
	}
	if err := readMaxBody(c, spec); err != nil {
		return err
	}
	for _, text := range c.StringSlice("http") {
		if strings.EqualFold(strings.TrimPrefix(strings.TrimSpace(text), "@"), "internal") {
			text = fact.Internal + "/"
		}
		host, path, found := strings.Cut(text, "/")
		if name := strings.TrimSuffix(host, fact.Exact); fact.IsInternalName(strings.ToLower(name)) {
			if strings.Count(name, ".") > 1 || name[0] == '*' {
				return usage.Errorf(c, "--http %q: no client can reach a host below .internal; choose another host, or write %q "+
					"for the calls of other apps", text, fact.Internal+"/"+path)
			}
			host = fact.Internal + host[len(name):]
		}
		if !found {
			return usage.Errorf(c, "--http %q: must be [HOST]/PATH, for example /api or example.com/api", text)
		}
		if comma := strings.Index(path, ","); comma >= 0 && strings.LastIndex(path, "/") > comma {
			return usage.Errorf(c, "--http %q: must be one route; for several, repeat --http, or write [%s] in an app file",
				text, strings.Join(flags.SplitCommas([]string{text}), ", "))
		}
		if host, exact := strings.CutSuffix(host, fact.Exact); exact {
			if placeholder.MatchString("/" + path) {
				return usage.Errorf(c, "--http %q: routes have no named placeholders; write * for a segment", text)
			}
			spec.Http = append(spec.Http, &pb.HTTPRoute{Host: host, Path: fact.Exact + "/" + path})
			continue
		}
		path, err := routePath(c, host, "/"+path)
		if err != nil {
			return err
		}
		spec.Http = append(spec.Http, &pb.HTTPRoute{Host: host, Path: path})
	}
	if len(spec.GetHttp()) == 0 {
		return nil
	}
	for _, flag := range []string{"restart", "max-retries", "backoff", "on-partition"} {
		if c.IsSet(flag) && (flag != "on-partition" || !c.Bool("process")) {
			return usage.Errorf(c, "--%s can't be used with --http, because the cluster starts guests for requests", flag)
		}
	}
	spec.RestartPolicy = nil // the cluster chooses it
	return nil
}

// readMaxBody leaves the default unset, so that the spec of an unchanged app stays the same.
func readMaxBody(c *cli.Context, spec *pb.InstanceSpec) error {
	size, err := flags.Size(c, "http-max-body")
	switch {
	case err != nil:
		return err
	case size == 0:
		return usage.Errorf(c, "--http-max-body must be more than 0; for almost no limit, write 1024GiB")
	case size != fact.DefaultMaxBody:
		spec.HttpMaxBodyBytes = size
	}
	return nil
}

var (
	// everything matches how other routers say "and all paths below".
	everything = regexp.MustCompile(`/(\*{1,2}|\.\.\.|\.\*)$`)
	// placeholder matches the beginning of their segments with a name.
	placeholder = regexp.MustCompile(`/[:{<\[]`)
	// variable matches a placeholder or a wildcard, and what follows.
	variable = regexp.MustCompile(`(` + placeholder.String() + `|\*).*`)
)

// routePath returns the path of a route without =. It returns an error for the patterns of other
// routers. These would match nothing, and another component would get the requests, maybe one
// without a password.
func routePath(c *cli.Context, host, path string) (string, error) {
	plain := everything.ReplaceAllString(path, "")
	switch prefix := variable.ReplaceAllString(plain, ""); {
	case prefix != plain:
		return "", usage.Errorf(c, "--http %q: routes have no such patterns; write %s, which includes all paths below it",
			host+path, host+cmp.Or(strings.TrimSuffix(prefix, "/"), "/"))
	case plain != path:
		plain = cmp.Or(plain, "/")
		warn(c, "--http %q is taken as %s, because a route includes all paths below it", host+path, host+plain)
	}
	return plain, nil
}
