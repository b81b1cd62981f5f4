package autodns

import (
	"fmt"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/ingress/autodns/zone"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// The states of names.
const (
	kept    = "kept"
	pending = "pending"
	failed  = "failed"
	unused  = "unused"
	foreign = "foreign"
	outside = "outside"
)

const (
	// The mark of shop.example.com is at shop._wasmatrix.example.com. Below the name itself, it would
	// hide the name from wildcards.
	markLabel = "_wasmatrix."
	// anyLabel stands for the asterisk, so that the mark of a wildcard is no wildcard.
	anyLabel    = "_any."
	ownerPrefix = "owner="
	maxName     = 253
)

// view holds all that a plan knows about the cluster.
type view struct {
	owner, revision   string
	names, adopt      []string
	wanted, tolerated []string // addresses; see [targets]
	known             []string // addresses that nodes have had
	former            []string // those of them that no node has
}

// content holds the records of a zone.
type content struct {
	zone   string
	byName map[string][]zone.Record
}

func newContent(name string, records []zone.Record) content {
	c := content{name, map[string][]zone.Record{}}
	for _, r := range records {
		c.byName[r.Name] = append(c.byName[r.Name], r)
	}
	return c
}

func (c content) find(name string, types ...string) []zone.Record {
	return slices.DeleteFunc(slices.Clone(c.byName[name]), func(r zone.Record) bool { return !slices.Contains(types, r.Type) })
}

// mark returns the record that says who keeps a name.
func (c content) mark(name, owner string) zone.Record {
	at := strings.Replace(strings.TrimSuffix(name, c.zone), "*.", anyLabel, 1) + markLabel + c.zone
	return zone.Record{Name: at, Type: "TXT", Value: ownerPrefix + owner}
}

// marked returns the names that have an owner's mark.
func (c content) marked(owner string) (names []string) {
	for at := range c.byName {
		if front, ok := strings.CutSuffix(at, markLabel+c.zone); ok && slices.Contains(values(c.find(at, "TXT")), ownerPrefix+owner) {
			names = append(names, strings.Replace(front, anyLabel, "*.", 1)+c.zone)
		}
	}
	return names
}

// above returns the subzone with other servers that contains a name, or else the records of the
// nearest wildcard that covers it.
func (c content) above(name string) (delegated string, wildcard []zone.Record) {
	for len(name) > len(c.zone) {
		if len(c.find(name, "NS")) > 0 {
			return name, nil
		}
		if _, name, _ = strings.Cut(name, "."); len(wildcard) == 0 {
			wildcard = c.find("*."+name, "A", "AAAA", "CNAME")
		}
	}
	return "", wildcard
}

// between returns the names that the cluster's records hide from a wildcard for the nodes.
// Once a.b.example.com exists, *.example.com covers neither b.example.com nor *.b.example.com.
func (v view) between(c content) (names []string) {
	for _, name := range v.names {
		if e, _ := v.plan(c, name); e.GetState() != kept {
			continue
		}
		var hidden []string
		for strings.HasSuffix(name, "."+c.zone) {
			_, name, _ = strings.Cut(name, ".")
			covering := c.find("*."+name, "A", "AAAA", "CNAME")
			if !v.leadsElsewhere(covering) && (len(covering) > 0 || slices.Contains(v.names, "*."+name)) {
				names = append(names, hidden...)
			}
			if name == c.zone || !v.hasMarked(c, "*."+name) && v.existsAnyway(c, name) {
				break
			}
			hidden = append(hidden, name, "*."+name)
		}
	}
	return names
}

// leadsElsewhere reports whether a wildcard has records, and none for a node. One that was made by
// hand may still list a former node beside the current ones.
func (v view) leadsElsewhere(wildcard []zone.Record) bool {
	return len(wildcard) > 0 && !slices.ContainsFunc(wildcard, func(r zone.Record) bool { return slices.Contains(v.known, r.Value) })
}

// existsAnyway reports whether somebody else has records at or below a name. Wildcards above such
// a name wouldn't cover it without the cluster's records either.
func (v view) existsAnyway(c content, name string) bool {
	for at, records := range c.byName {
		if at != name && !strings.HasSuffix(at, "."+name) || strings.HasPrefix(at, "_acme-challenge.") {
			continue
		}
		if !v.hasMarked(c, at) || len(c.find(at, "A", "AAAA")) < len(records) {
			return true
		}
	}
	return false
}

func (v view) hasMarked(c content, name string) bool {
	mark := c.mark(name, v.owner)
	return slices.Contains(values(c.find(mark.Name, "TXT")), mark.Value)
}

// step adds or removes a record.
type step struct {
	zone.Record

	remove bool
}

// plan returns the steps for a name, and its description after them. They must be taken in order.
func (v view) plan(c content, name string) (e *pb.DNSEntry, steps []step) {
	present, mark := c.find(name, "A", "AAAA"), c.mark(name, v.owner)
	owners, others := values(c.find(mark.Name, "TXT")), without(values(present), v.known)
	routed, marked := slices.Contains(v.names, name), slices.Contains(owners, mark.Value)
	adopt := routed && slices.Contains(v.adopt, name)
	delegated, wildcard := c.above(name)
	leave := func(state string, problem bool, format string, args ...any) (*pb.DNSEntry, []step) {
		return &pb.DNSEntry{
			Name: name, State: state, Addresses: values(present), Detail: fmt.Sprintf(format, args...), Problem: problem && routed,
		}, nil
	}
	advice := fmt.Sprintf("to take the name over, run `wasmatrix dns set --adopt '%s'`", name)
	switch alias := c.find(name, "CNAME"); {
	case delegated != "":
		return leave(outside, false, "%s is a zone of its own", delegated)
	case len(mark.Name) > maxName:
		return leave(failed, true, "it is too long for the record that marks it; use a shorter name")
	case len(alias) > 0:
		return leave(foreign, adopt, "it is an alias of %s; for addresses of its own, delete that CNAME record", alias[0].Value)
	case adopt:
	case len(without(owners, []string{mark.Value})) > 0:
		return leave(foreign, true, "another cluster keeps it; %s", advice)
	case len(present) > 0 && len(others) == len(present):
		return leave(foreign, false, "it points to other hosts; %s", advice)
	case len(present) > 0 && !marked:
		return leave(foreign, true, "somebody else has made its records, so they don't follow the nodes; %s", advice)
	case !marked && v.leadsElsewhere(wildcard):
		return leave(foreign, false, "%s points it to other hosts; %s", wildcard[0].Name, advice)
	case !routed && len(present) == 0:
		return leave(unused, false, "only its mark is left; `wasmatrix dns rm '%s'` deletes that", name)
	}
	if len(v.wanted) == 0 {
		return leave(failed, true, "no live node has a public address, so the records stay as they are")
	}
	if adopt && slices.ContainsFunc(values(present), isIPv4) && !slices.ContainsFunc(v.wanted, isIPv4) {
		return leave(failed, true, "it would lose IPv4; give a node the label public-ipv4, or delete the A records yourself")
	}
	if !marked {
		steps = append(steps, step{Record: mark})
	}
	for _, other := range without(owners, []string{mark.Value}) {
		steps = append(steps, step{zone.Record{Name: mark.Name, Type: mark.Type, Value: other}, true})
	}
	// One record without the proxy would reveal a host that the proxy hides.
	isProxied := func(r zone.Record) bool { return r.Proxied }
	proxied := slices.ContainsFunc(present, isProxied) || len(present) == 0 && slices.ContainsFunc(wildcard, isProxied)
	addresses, changes := v.follow(name, present, adopt, proxied)
	e = &pb.DNSEntry{Name: name, State: kept, Addresses: addresses}
	if !routed {
		e.State, e.Detail = unused, fmt.Sprintf("no route has it; `wasmatrix dns rm '%s'` deletes its records", name)
	} else if len(others) > 0 && !adopt {
		e.Detail = "the cluster leaves the addresses that somebody else has added: " + strings.Join(others, ", ")
	} else if proxied && strings.Count(name, ".") > strings.Count(c.zone, ".")+1 {
		e.Detail = "it is proxied, and Cloudflare's Universal SSL covers only one level below " + c.zone +
			"; order an advanced certificate there, or turn the proxy off for its records"
	} else if len(changes) == 0 && slices.ContainsFunc(present, hasOtherTTL) {
		e.Detail = "a record's TTL isn't 60 seconds; set it to that, so that resolvers soon forget a lost host"
	}
	return e, append(steps, changes...)
}

// follow returns the addresses that a name of the cluster gets, and the steps to them.
func (v view) follow(name string, present []zone.Record, adopt, proxied bool) (addresses []string, steps []step) {
	var staying, going []zone.Record
	for _, r := range present {
		ours := slices.Contains(v.known, r.Value)
		last := r.Type == "A" && !slices.ContainsFunc(v.wanted, isIPv4) // many visitors have no IPv6
		if slices.Contains(v.wanted, r.Value) || slices.Contains(v.tolerated, r.Value) || !adopt && (!ours || last) {
			staying = append(staying, r)
		} else {
			going = append(going, r)
		}
	}
	for _, addr := range without(v.wanted, values(present)) {
		r := zone.Record{Name: name, Type: "AAAA", Value: addr, Proxied: proxied}
		if isIPv4(addr) {
			r.Type = "A"
		}
		steps = append(steps, step{Record: r})
	}
	hasPeer := func(r zone.Record) bool { // with only foreign addresses, the next plan would leave the name
		return slices.ContainsFunc(staying, func(s zone.Record) bool { return s.Type == r.Type && slices.Contains(v.known, s.Value) })
	}
	for _, r := range going {
		if hasPeer(r) { // first, because a full zone refuses additions
			steps = slices.Insert(steps, 0, step{r, true})
		} else {
			steps = append(steps, step{r, true})
		}
	}
	addresses = sorted(values(staying), v.wanted)
	for _, r := range staying {
		alone := !slices.ContainsFunc(addresses, func(a string) bool { return a != r.Value && isIPv4(a) == isIPv4(r.Value) })
		if adopt && hasOtherTTL(r) && !alone { // resolvers would keep a lost host for that long
			steps = append(steps, step{r, true}, step{r, false})
		}
	}
	return addresses, steps
}

// release returns the steps that delete the cluster's records of a name.
func (v view) release(c content, name string) (steps []step) {
	mark := c.mark(name, v.owner)
	if slices.Equal(values(c.find(mark.Name, "TXT")), []string{mark.Value}) {
		for _, r := range c.find(name, "A", "AAAA") {
			if slices.Contains(v.known, r.Value) {
				steps = append(steps, step{r, true})
			}
		}
	}
	return append(steps, step{mark, true})
}

func values(records []zone.Record) (all []string) {
	for _, r := range records {
		all = append(all, r.Value)
	}
	return sorted(all)
}

func hasOtherTTL(r zone.Record) bool { return r.TTL != zone.TTL && !r.Proxied }

func isIPv4(addr string) bool { return !strings.Contains(addr, ":") }
