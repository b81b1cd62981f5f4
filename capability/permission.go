package capability

import (
	"fmt"
	"slices"
	"strings"
)

const maxPermission = 256 // bytes

// ValidatePermission returns an error if providers of this type don't have the permission.
func ValidatePermission(providerType, permission string) error {
	if len(permission) > maxPermission {
		return fmt.Errorf("permission %.40q… has %d bytes; the limit is %d", permission, len(permission), maxPermission)
	}
	t, err := findType(providerType)
	if err != nil {
		return err
	}
	switch providerType {
	case TypeKV, TypeSQL:
		prefix := namePrefix(providerType)
		if name, ok := strings.CutPrefix(permission, prefix); ok {
			if name != "*" && !bucketPattern.MatchString(name) {
				return fmt.Errorf("invalid permission %q; want %sNAME or %s*", permission, prefix, prefix)
			}
			return nil
		}
	case TypeHTTP:
		if host, ok := strings.CutPrefix(permission, httpHost); ok {
			if _, err := parseHost(host); err != nil {
				return fmt.Errorf("permission %q: %w", permission, err)
			}
			return nil
		}
	case TypeTCP:
		if server, ok := strings.CutPrefix(permission, tcpConnect); ok {
			if _, err := parseServer(server); err != nil {
				return fmt.Errorf("permission %q: %w", permission, err)
			}
			return nil
		}
	case TypeMessaging:
		for _, prefix := range []string{publishTo, subscribeTo} {
			if subject, ok := strings.CutPrefix(permission, prefix); ok {
				if err := ValidatePattern(subject); err != nil {
					return fmt.Errorf("permission %q: %w", permission, err)
				}
				if prefix == publishTo && ofCluster(subject) {
					return fmt.Errorf("permission %q: only nodes can publish to %s subjects; use msg:subscribe:%s to subscribe",
						permission, ClusterSubject, subject)
				}
				return nil
			}
		}
	}
	if !slices.Contains(t.permissions, permission) {
		return fmt.Errorf("unknown permission %q for a provider of type %s; use one of %s",
			permission, providerType, strings.Join(t.permissions, ", "))
	}
	return nil
}

// namePrefix returns the beginning of the permissions that name a bucket or a database.
func namePrefix(providerType string) string {
	if providerType == TypeSQL {
		return sqlDatabase
	}
	return kvBucket
}
