package capability

import (
	"strings"
)

// Rights is the compiled form of an instance's grants, for fast checks. It is immutable. nil allows
// nothing.
type Rights struct {
	byID map[string]*Right
}

// Right is what one grant allows.
type Right struct {
	Grant *Grant

	read, write, remove bool
	names               map[string]struct{} // of buckets or databases
	allNames            bool

	ask      bool
	narrowed bool // there are http:domain permissions, perhaps only ones that this version can't parse
	hosts    []hostPattern

	publish, subscribe []string // patterns
}

// Compile returns the rights of grants. Unknown permissions, such as those of a newer version,
// allow nothing.
func Compile(grants []*Grant) *Rights {
	if len(grants) == 0 {
		return nil
	}
	r := &Rights{byID: make(map[string]*Right, len(grants))}
	for _, g := range grants {
		r.byID[g.GetCapabilityId()] = compileOne(g)
	}
	return r
}

func compileOne(g *Grant) *Right {
	r := &Right{Grant: g}
	for _, p := range g.GetPermissions() {
		r.narrowed = r.narrowed || strings.HasPrefix(p, httpHost)
		if ValidatePermission(g.GetProviderType(), p) != nil {
			continue
		}
		switch p {
		case KVRead, SQLRead:
			r.read = true
		case KVWrite, SQLWrite:
			r.write = true
		case KVDelete:
			r.remove = true
		case HTTPAsk:
			r.ask = true
		case Publish:
			r.publish = append(r.publish, ">")
		case Subscribe:
			r.subscribe = append(r.subscribe, ">")
		}
		if name, ok := strings.CutPrefix(p, namePrefix(g.GetProviderType())); ok {
			if name == "*" {
				r.allNames = true
			} else {
				if r.names == nil {
					r.names = map[string]struct{}{}
				}
				r.names[name] = struct{}{}
			}
		} else if host, ok := strings.CutPrefix(p, httpHost); ok {
			if pattern, err := parseHost(host); err == nil { // always, after ValidatePermission
				r.hosts = append(r.hosts, pattern)
			}
		} else if server, ok := strings.CutPrefix(p, tcpConnect); ok {
			pattern, _ := parseServer(server) // ValidatePermission has checked it
			r.hosts = append(r.hosts, pattern)
		} else if topic, ok := strings.CutPrefix(p, publishTo); ok {
			r.publish = append(r.publish, topic)
		} else if topic, ok := strings.CutPrefix(p, subscribeTo); ok {
			r.subscribe = append(r.subscribe, topic)
		}
	}
	return r
}

// Of returns the rights for one capability, which must be of the given type.
func (r *Rights) Of(capabilityID, providerType string) (*Right, error) {
	var one *Right
	if r != nil {
		one = r.byID[capabilityID]
	}
	if one == nil {
		return nil, Errorf(UnknownGrant, "this instance has no grant of capability %q", clip(capabilityID))
	}
	if t := one.Grant.GetProviderType(); t != providerType {
		return nil, Errorf(InvalidRequest, "capability %q has type %s, but the call needs type %s", capabilityID, t, providerType)
	}
	return one, nil
}

func (r *Right) named(prefix, own, name string) error {
	if _, ok := r.names[name]; ok || name == own || r.allNames {
		return nil
	}
	return r.lacks(prefix + clip(name))
}

func (r *Right) lacks(permission string) error {
	return Errorf(PermissionDenied, "the grant of capability %q lacks permission %s", r.Grant.GetCapabilityId(), permission)
}
