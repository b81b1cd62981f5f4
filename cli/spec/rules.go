package spec

import (
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// ruleFlags returns the flags for the rules of an instance's routes.
func ruleFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringSliceFlag{
			Name: "header", EnvVars: flags.Env("header"),
			Usage: "set a header on all responses, as `NAME=VALUE`; an empty value removes the header; repeatable",
		},
		&cli.StringFlag{
			Name: "redirect", EnvVars: flags.Env("redirect"),
			Usage: "redirect all requests for --http to this `URL`, keeping the rest of the path and the query string; needs no module",
		},
		&cli.StringFlag{
			Name: "basic-auth", EnvVars: flags.Env("basic-auth"),
			Usage: "require HTTP basic authentication; the `SECRET` has a line USER:PASSWORD for each user",
		},
		&cli.StringFlag{
			Name: "rate-limit", EnvVars: flags.Env("rate-limit"),
			Usage: "limit each client to `N/s` requests (or N/m or N/h) per route and node; excess requests get status 429",
		},
	}
}

// readRules copies the values of these flags into a spec. An empty value stands for none, so that
// an update can remove a rule.
func readRules(c *cli.Context, spec *pb.InstanceSpec) error {
	spec.Redirect, spec.BasicAuth = strings.TrimSpace(c.String("redirect")), strings.TrimSpace(c.String("basic-auth"))
	for _, given := range c.StringSlice("header") {
		at := strings.IndexAny(given, "=:") // curl's form is NAME: VALUE
		switch {
		case given == "":
			continue
		case at < 1:
			return usage.Errorf(c, "--header: must be NAME=VALUE, such as X-Frame-Options=DENY")
		case spec.Headers == nil:
			spec.Headers = map[string]string{}
		}
		spec.Headers[strings.TrimSpace(given[:at])] = strings.TrimSpace(given[at+1:])
	}
	if given := c.String("rate-limit"); given != "" {
		rate, err := fact.ParseRate(given)
		if err != nil {
			return usage.Errorf(c, "--rate-limit %q: %s", given, err)
		}
		spec.RateLimit = rate.String()
	}
	return nil
}
