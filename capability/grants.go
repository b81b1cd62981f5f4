package capability

import (
	"fmt"
	"slices"
	"strings"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Limits of the grants of one instance. They keep instance records small.
const (
	MaxGrants      = 32
	MaxPermissions = 128 // of one grant
)

// Grant is the wire message of a grant.
type Grant = pb.Grant

// Normalize validates grants and returns them sorted, without duplicates, and with one grant per
// capability.
func Normalize(grants []*Grant) ([]*Grant, error) {
	all := Assign(nil, grants)
	if len(all) > MaxGrants {
		return nil, fmt.Errorf("%d grants exceed the limit of %d for one instance", len(all), MaxGrants)
	}
	for _, g := range all {
		switch {
		case g.GetCapabilityId() == "":
			return nil, fmt.Errorf("a grant has no capability id")
		case len(g.GetPermissions()) == 0:
			return nil, fmt.Errorf("the grant of capability %q has no permissions", g.GetCapabilityId())
		case len(g.GetPermissions()) > MaxPermissions:
			return nil, fmt.Errorf("the grant of capability %q has %d permissions; the limit is %d",
				g.GetCapabilityId(), len(g.GetPermissions()), MaxPermissions)
		}
		for _, p := range g.GetPermissions() {
			if err := ValidatePermission(g.GetProviderType(), p); err != nil {
				return nil, fmt.Errorf("capability %q: %w", g.GetCapabilityId(), err)
			}
		}
	}
	return all, nil
}

// Assign returns the grants in have plus those in add. It doesn't modify its arguments, which
// instance records share.
func Assign(have, add []*Grant) []*Grant {
	all := slices.Clone(have)
	for _, g := range add {
		n := slices.IndexFunc(all, func(h *Grant) bool { return h.GetCapabilityId() == g.GetCapabilityId() })
		if n < 0 {
			all = append(all, grantOf(g, g.GetPermissions()))
			continue
		}
		merged := grantOf(g, slices.Concat(all[n].GetPermissions(), g.GetPermissions()))
		all[n] = merged
	}
	slices.SortFunc(all, func(a, b *Grant) int { return strings.Compare(a.GetCapabilityId(), b.GetCapabilityId()) })
	return all
}

// Revoke returns the grants in have without the permissions in take. A grant in take without
// permissions removes the whole grant. Revoking never widens a grant: if the last permission that
// restricts another one is removed, such as http:domain, then so is the other one.
func Revoke(have, take []*Grant) []*Grant {
	var left []*Grant
	for _, h := range have {
		for _, t := range take {
			if h == nil || t.GetCapabilityId() != h.GetCapabilityId() {
				continue
			}
			h = without(h, t.GetPermissions())
		}
		if h != nil {
			left = append(left, h)
		}
	}
	return left
}

func without(g *Grant, permissions []string) *Grant {
	if len(permissions) == 0 {
		return nil
	}
	left := slices.DeleteFunc(slices.Clone(g.GetPermissions()), func(p string) bool {
		return slices.ContainsFunc(permissions, func(taken string) bool { return samePermission(p, taken) })
	})
	for _, before := range g.GetPermissions() {
		if p := declarationOf(before); p != nil && p.restricts != "" && !slices.ContainsFunc(left, p.declares) {
			left = slices.DeleteFunc(left, func(other string) bool { return other == p.restricts })
		}
	}
	if len(left) == 0 {
		return nil
	}
	return grantOf(g, left)
}

// samePermission reports whether two permissions are equal. Their arguments, such as hosts, may be
// spelled differently.
func samePermission(a, b string) bool {
	if a == b {
		return true
	}
	p := declarationOf(a)
	if p == nil || !p.declares(b) {
		return false
	}
	one, err := p.valueIn(a)
	other, otherErr := p.valueIn(b)
	return err == nil && otherErr == nil && one == other
}

func grantOf(g *Grant, permissions []string) *Grant {
	permissions = slices.Compact(slices.Sorted(slices.Values(permissions)))
	return &Grant{CapabilityId: g.GetCapabilityId(), ProviderType: g.GetProviderType(), Permissions: permissions}
}

// ParseGrant parses the command line's ID=PERMISSION[,PERMISSION...]. The result has no provider
// type; the leader fills it in.
func ParseGrant(s string) (*Grant, error) {
	id, list, ok := strings.Cut(s, "=")
	if !ok || id == "" || list == "" {
		return nil, fmt.Errorf("invalid grant %q; want ID=PERMISSION[,PERMISSION...], such as kv=kv:read,kv:write", s)
	}
	g := &Grant{CapabilityId: id}
	for p := range strings.SplitSeq(list, ",") {
		if p = strings.TrimSpace(p); p == "" {
			return nil, fmt.Errorf("grant %q has an empty permission", s)
		}
		g.Permissions = append(g.Permissions, p)
	}
	return g, nil
}
