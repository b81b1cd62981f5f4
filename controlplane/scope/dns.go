package scope

import (
	"slices"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// checkNames returns an error if a release adds a host that would get records in one of the zones.
// With those, an app could serve any free name there, such as that of a mail server's settings.
func (apps Apps) checkNames(zones []string, next, current *pb.Release) error {
	allowed := hostsOf(current)
	for _, host := range hostsOf(next) {
		inZone := slices.ContainsFunc(zones, func(zone string) bool { return host == zone || includes("*."+zone, host) })
		if len(apps) > 0 && inZone && !slices.Contains(allowed, host) {
			return apps.refusal("can't add the host %s, which would get DNS records; deploy it once with a token for the whole cluster",
				host)
		}
	}
	return nil
}

func hostsOf(r *pb.Release) (hosts []string) {
	for _, c := range r.GetComponents() {
		for _, route := range c.GetSpec().GetHttp() {
			hosts = append(hosts, route.GetHost())
		}
	}
	return hosts
}
