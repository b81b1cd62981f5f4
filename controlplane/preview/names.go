package preview

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// DefaultDomain needs no DNS: browsers and curl resolve the names below it themselves.
	DefaultDomain = "localhost"
	// User goes with a random password.
	User = "preview"

	// keptOfName is how much of a name stays in front of its hash.
	keptOfName = 24
)

var notInLabel = regexp.MustCompile("[^a-z0-9]+")

func label(text string) string {
	return strings.Trim(notInLabel.ReplaceAllString(strings.ToLower(text), "-"), "-")
}

// AppName returns the name that a preview has as an app. If APP-NAME is too long or can't be part
// of a host, it gets a hash, so that similar branches share no preview.
func AppName(of, name string) string {
	app := of + "-" + label(name)
	if label(name) == name && fact.ValidateAppName(app) == nil {
		return app
	}
	sum := sha256.Sum256([]byte(of + "/" + name))
	return fmt.Sprintf("%s-%x", strings.TrimRight(app[:min(len(app), keptOfName)], "-_"), sum[:3])
}

// Renamed returns the name that the data, a queue or a secret of production has in a preview. Other
// names stay.
func Renamed(name, of, app string) string {
	if fact.NamedAfter(of, name) || strings.HasPrefix(name, of+"/") {
		return app + name[len(of):]
	}
	return name
}

// PasswordOf returns the name of the secret with a preview's own password.
func PasswordOf(app string) string { return app + ".preview-password" }

// Domain returns what the hosts of previews end with.
func Domain(rules *pb.PreviewRules) string { return cmp.Or(rules.GetDomain(), DefaultDomain) }

// Hosts returns PREFIX*.DOMAIN, which matches the hosts of all previews of an app.
func Hosts(of string, rules *pb.PreviewRules) string {
	if len(of) >= keptOfName {
		return label(of[:keptOfName]) + "*." + Domain(rules)
	}
	return label(of) + "-*." + Domain(rules)
}
