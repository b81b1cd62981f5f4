package capability

import (
	"net"
	"slices"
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

// Key is a set of operations on a key.
type Key uint8

// The operations on a key. A call may combine them.
const (
	ReadKey Key = 1 << iota
	WriteKey
	DeleteKey
)

// Bucket returns an error unless the operations are allowed in a bucket. own is the instance's own
// bucket.
func (r *Right) Bucket(does Key, own, bucket string) error {
	for _, need := range [...]struct {
		key  Key
		has  bool
		name string
	}{{ReadKey, r.read, KVRead}, {WriteKey, r.write, KVWrite}, {DeleteKey, r.remove, KVDelete}} {
		if does&need.key != 0 && !need.has {
			return r.lacks(need.name)
		}
	}
	return r.named(kvBucket, own, bucket)
}

// Database returns an error unless a database may be read. Every statement needs that, because one
// that writes can return rows, too.
func (r *Right) Database(own, database string) error {
	if !r.read {
		return r.lacks(SQLRead)
	}
	return r.named(sqlDatabase, own, database)
}

func (r *Right) named(prefix, own, name string) error {
	if _, ok := r.names[name]; ok || name == own || r.allNames {
		return nil
	}
	return r.lacks(prefix + clip(name))
}

// Host returns an error unless requests may go to a host and port.
func (r *Right) Host(host, port string) (Reach, error) {
	if !r.ask {
		return 0, r.lacks(HTTPAsk)
	}
	host = canonical(host)
	reach, named := r.reach(host, port)
	if r.narrowed && !named {
		return 0, r.lacks(httpHost + clip(host) + " (port " + clip(port) + ")")
	}
	return reach, nil
}

// Server returns an error unless TCP connections may go to a host and port.
func (r *Right) Server(host, port string) (Reach, error) {
	reach, named := r.reach(canonical(host), port)
	if !named {
		return 0, r.lacks(tcpConnect + net.JoinHostPort(clip(host), port))
	}
	return reach, nil
}

// Lookup returns an error unless TCP connections may go to some port of a host. Otherwise, a guest
// could send data to anybody in the names that it looks up.
func (r *Right) Lookup(host string) error {
	if !slices.ContainsFunc(r.hosts, func(p hostPattern) bool { return p.matches(canonical(host), p.port) }) {
		return r.lacks(tcpConnect + clip(host) + ":PORT")
	}
	return nil
}

// reach returns the widest reach of the permissions that name a host and port, if any does.
func (r *Right) reach(host, port string) (reach Reach, named bool) {
	for _, p := range r.hosts {
		if p.matches(host, port) {
			named, reach = true, max(reach, p.reach())
		}
	}
	return reach, named
}

// canonical returns a host as permissions spell it.
func canonical(host string) string {
	host = strings.TrimSuffix(strings.ToLower(host), ".")
	if ip := net.ParseIP(host); ip != nil {
		return ip.String()
	}
	return host
}

// PublishTo returns an error unless the instance may publish to a subject.
func (r *Right) PublishTo(subject string) error {
	return r.topic(r.publish, publishTo, subject)
}

// SubscribeTo returns an error unless the instance may subscribe to a subject or pattern.
func (r *Right) SubscribeTo(subject string) error {
	return r.topic(r.subscribe, subscribeTo, subject)
}

func (r *Right) topic(allowed []string, prefix, subject string) error {
	for _, pattern := range allowed {
		if covers(pattern, subject) && (!Reserved(subject) || !BeginsWild(pattern)) {
			return nil
		}
	}
	return r.lacks(prefix + clip(subject))
}

func (r *Right) lacks(permission string) error {
	return Errorf(PermissionDenied, "the grant of capability %q lacks permission %s", r.Grant.GetCapabilityId(), permission)
}

// SubscribesToAny returns an error unless the instance may subscribe to at least one subject.
func (r *Right) SubscribesToAny() error {
	if len(r.subscribe) == 0 {
		return r.lacks(Subscribe)
	}
	return nil
}
