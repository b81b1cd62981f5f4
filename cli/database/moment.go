package database

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Moment is the time to which a database is restored, as a user has written it.
type Moment struct {
	text string
	// For the time before a release.
	release uint32
	app     string // "" for that of the database
}

var beforeRelease = regexp.MustCompile(`(?i)^before[ -]release[ -]?#?(\d{1,9})(?: of (\S+))?$`)

// ParseMoment accepts what [flags.ParseMoment] does, and "before release 12" with an optional "of
// APP".
func ParseMoment(text string) (Moment, error) {
	text = strings.Join(strings.Fields(strings.Trim(text, "\"' \r\n\t")), " ")
	if m := beforeRelease.FindStringSubmatch(text); m != nil {
		if number, err := strconv.ParseUint(m[1], 10, 32); err == nil && number > 0 {
			return Moment{release: uint32(number), app: m[2]}, nil
		}
	}
	if _, err := flags.ParseMoment(text, time.Now()); err != nil {
		return Moment{}, errors.New(`must be a duration such as 5m or 2d, a time such as 15:04 or 2006-01-02T15:04:05Z, ` +
			`or "before release 12"`)
	}
	return Moment{text: text}, nil
}

// Resolve returns the time for a database. now is by the cluster's clock, since that of this host
// may differ.
func (m Moment) Resolve(ctx context.Context, c *client.Client, providerID, name string, now time.Time) (time.Time, error) {
	if m.release == 0 {
		return flags.ParseMoment(m.text, now.Local())
	}
	if m.app == "" {
		list, err := client.Ask(ctx, c, c.Data.ListDatabases, &pb.ListDatabasesRequest{Name: name})
		if err != nil {
			return time.Time{}, err
		}
		m.app = cmp.Or(Find(list.GetDatabases(), providerID, name).GetOwner(), name)
	}
	resp, err := client.Ask(ctx, c, c.Apps.ListApps, &pb.ListAppsRequest{})
	if err != nil {
		return time.Time{}, err
	}
	at := slices.IndexFunc(resp.GetApps(), func(a *pb.App) bool { return a.GetName() == m.app })
	if at < 0 {
		return time.Time{}, rpc.Errorf(rpc.InvalidRequest, `there is no app %q; name the app, as in --to "before release %d of APP"`,
			m.app, m.release)
	}
	for _, r := range resp.GetApps()[at].GetReleases() {
		if r.GetNumber() == m.release {
			return cmp.Or(r.GetMigratedAfter(), r.GetStartedAt()).AsTime(), nil
		}
	}
	return time.Time{}, rpc.Errorf(rpc.InvalidRequest,
		"app %s has no release %d; `wasmatrix app releases %s` lists those that are kept", m.app, m.release, m.app)
}

// RestoreCommand returns the command that returns a database to a time.
func RestoreCommand(providerID, name string, at time.Time) string {
	command := "wasmatrix sql --restore " + name
	if providerID != capability.TypeSQL {
		command += " --provider " + providerID
	}
	return command + " --to " + Exactly(at)
}

// Exactly returns a time as an argument for --to.
func Exactly(at time.Time) string { return at.UTC().Format("2006-01-02T15:04:05.000000Z") }
