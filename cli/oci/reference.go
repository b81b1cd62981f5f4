package oci

import (
	"cmp"
	"net/netip"
	"net/url"
	"os"
	"path"
	"regexp"
	"strings"

	"github.com/opencontainers/go-digest"
	"oras.land/oras-go/v2/registry"

	"github.com/wasmatrix/wasmatrix/rpc"
)

// Scheme may precede a reference. It then names an image even if there is a file of that name.
const Scheme = "oci://"

// maxName is the longest REGISTRY/REPOSITORY that registries accept.
const maxName = 255

// hostPattern matches what Docker takes for a registry: a name with a dot or a port, localhost, or
// an IPv6 address.
var hostPattern = regexp.MustCompile(
	`^(?i:(localhost|[a-z0-9-]+(\.[a-z0-9-]+)+|\[[0-9a-f:.]+\])(:[0-9]{1,5})?|[a-z0-9-]+:[0-9]{1,5})$`)

// Reference names an image. It has a tag, a digest or both. With both, only the digest counts.
type Reference struct {
	Registry   string
	Repository string
	Tag        string
	Digest     digest.Digest
}

// Is reports whether s is meant as an image: it has that form, and there is no file of that name.
func Is(s string) bool {
	if strings.HasPrefix(s, Scheme) {
		return true
	}
	_, err := os.Lstat(s)
	return err != nil && HasForm(s)
}

// HasForm reports whether s begins with a registry and ends with a tag or a digest. The name of a
// file hardly ever does, so a mistyped one causes no request.
func HasForm(s string) bool {
	host, rest, _ := strings.Cut(s, "/")
	return strings.HasPrefix(s, Scheme) || hostPattern.MatchString(host) && strings.Contains(path.Base(rest), ":")
}

// Hint returns advice if the name of a missing file may be an incomplete reference, or else "".
func Hint(s string) string {
	if _, err := os.Stat(s); err == nil || strings.HasSuffix(s, ".wasm") {
		return ""
	}
	if scheme, rest, ok := strings.Cut(s, "://"); ok && HasForm(rest) {
		return "; to pull an image, leave out " + scheme + "://"
	}
	host, rest, _ := strings.Cut(s, "/")
	if _, err := os.Stat(host); err != nil && hostPattern.MatchString(host) && rest != "" {
		return "; to pull an image, add its tag, as in " + s + ":latest"
	}
	if strings.Contains(path.Base(s), ":") && !strings.HasPrefix(s, ".") && !path.IsAbs(s) {
		return "; to pull an image, begin with its registry, as in docker.io/" + s
	}
	return ""
}

// Parse reads REGISTRY/REPOSITORY:TAG, REGISTRY/REPOSITORY@DIGEST or both.
func Parse(s string) (Reference, error) {
	wrong := func(advice string) (Reference, error) {
		return Reference{}, rpc.Errorf(rpc.InvalidRequest, "%q is not the name of an image: %s", s, advice)
	}
	name, sum, hasDigest := strings.Cut(strings.TrimPrefix(s, Scheme), "@")
	host, rest, _ := strings.Cut(name, "/")
	repository, tag, hasTag := strings.Cut(rest, ":")
	r := Reference{Registry: strings.ToLower(host), Repository: repository, Tag: tag, Digest: digest.Digest(strings.ToLower(sum))}
	if r.Registry == "docker.io" || r.Registry == "index.docker.io" {
		if r.Registry = "docker.io"; !strings.Contains(repository, "/") {
			r.Repository = "library/" + repository
		}
	}
	checked := registry.Reference{Registry: r.Registry, Repository: r.Repository, Reference: tag}
	switch {
	case !hostPattern.MatchString(host) || checked.ValidateRegistry() != nil || rest == "" || !hasTag && !hasDigest:
		return wrong("write REGISTRY/REPOSITORY:TAG or REGISTRY/REPOSITORY@sha256:DIGITS, as in ghcr.io/example/app:1.2")
	case repository != strings.ToLower(repository):
		return wrong("write the repository in lower case")
	case checked.ValidateRepository() != nil || len(r.Name()) > maxName:
		return wrong("a repository has up to 255 letters and digits, with . _ - or / between them")
	case hasTag && checked.ValidateReferenceAsTag() != nil:
		return wrong("a tag has 1 to 128 letters, digits, dots, dashes and underscores, and doesn't begin with a dot or a dash")
	case hasDigest && (r.Digest.Validate() != nil || r.Digest.Algorithm() != digest.SHA256):
		return wrong("a digest is sha256: and all 64 hex digits")
	}
	return r, nil
}

// Name returns REGISTRY/REPOSITORY.
func (r Reference) Name() string { return r.Registry + "/" + r.Repository }

// String returns the reference as [Parse] reads it.
func (r Reference) String() string {
	s := r.Name()
	if r.Tag != "" {
		s += ":" + r.Tag
	}
	if r.Digest != "" {
		s += "@" + r.Digest.String()
	}
	return s
}

// version returns what the registry is asked for.
func (r Reference) version() string { return cmp.Or(r.Digest.String(), r.Tag) }

// isLoopback reports whether the registry is on this machine.
func (r Reference) isLoopback() bool {
	host := (&url.URL{Host: r.Registry}).Hostname()
	addr, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && addr.IsLoopback()
}
