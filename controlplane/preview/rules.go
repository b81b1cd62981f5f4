package preview

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// Most is how many previews an app can have.
	Most = 20

	defaultTTL, longestTTL = 7 * 24 * time.Hour, 365 * 24 * time.Hour
	maxRulesBytes          = 16 << 10
	// maxDomain leaves room for one label of a host.
	maxDomain = 253 - 64
)

// TTL returns how long a preview lasts after a deploy.
func TTL(rules *pb.PreviewRules) time.Duration {
	return cmp.Or(rules.GetTtl().AsDuration(), defaultTTL)
}

// Secrets returns the secrets that the rules give the previews of an app, by variable.
func Secrets(of string, rules *pb.PreviewRules) map[string]string {
	all := map[string]string{}
	for _, variable := range rules.GetPlain() {
		all[variable] = of + "." + variable
	}
	maps.Copy(all, rules.GetSecrets())
	return all
}

// ValidateRules returns an error for the user unless the previews of an app can have these rules.
func ValidateRules(of string, rules *pb.PreviewRules) error {
	switch domain := Domain(rules); {
	case proto.Size(rules) > maxRulesBytes:
		return fmt.Errorf("the rules exceed %d KiB; leave some out", maxRulesBytes>>10)
	case !fact.ValidHost(domain) || domain[0] == '*' || len(domain) > maxDomain:
		return fmt.Errorf("domain %.80q: want a name such as preview.example.com, without a scheme or a port", domain)
	case fact.IsInternalName(domain):
		return fmt.Errorf("domain %q: no client can reach a host below .internal; choose a name such as preview.example.com", domain)
	case TTL(rules) < time.Minute || TTL(rules) > longestTTL:
		return fmt.Errorf("ttl %s: want a minute to 365 days", TTL(rules))
	case rules.GetPublic() && rules.GetBasicAuth() != "":
		return errors.New("public previews have no password; choose either public or basic-auth")
	}
	for _, permission := range rules.GetPermissions() {
		providerType, _, _ := strings.Cut(permission, ":")
		if err := capability.ValidatePermission(providerType, permission); err != nil {
			return err
		}
		if Reaches(permission, of) {
			return fmt.Errorf("the permission %s includes %s itself, which its previews must never reach", permission, of)
		}
	}
	return nil
}

// named are the beginnings of the permissions that go on with the name of an app or of its data.
var named = []string{
	"sql:database:", "kv:bucket:", "blob:bucket:", capability.QueueSendTo, capability.HTTPApp,
	capability.Publish + ":" + capability.PrivatePrefix, capability.Subscribe + ":" + capability.PrivatePrefix,
}

// nameIn splits such a permission. For others, the name is empty.
func nameIn(permission string) (kind, name string) {
	for _, kind := range named {
		if name, ok := strings.CutPrefix(permission, kind); ok {
			return kind, name
		}
	}
	return permission, ""
}

// Reaches reports whether a permission includes something that is named after an app.
func Reaches(permission, app string) bool {
	_, name := nameIn(permission)
	first := name[:strings.IndexAny(name+".", "./")]
	prefix := strings.TrimRight(first, "*>")
	return first == app || prefix != first && strings.HasPrefix(app, prefix)
}
