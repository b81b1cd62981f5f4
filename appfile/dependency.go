package appfile

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/wasmatrix/wasmatrix/fact"
)

// The keys for dependencies, as Spin spells them. App files may have dashes instead.
const (
	DependenciesKey = "dependencies"
	InheritKey      = "inherit_configuration"
	InheritAllKey   = "dependencies_inherit_configuration"
)

// Dependency is a component that satisfies imports of another one.
type Dependency struct {
	Name  string // of the imports
	Place Place
	// Module is a path or an image. Without one, there is a URL with a digest, or the name of
	// another Component of a Spin app.
	Module, URL, Digest, Component string

	// Versions is nil unless Module is an image without a tag, of which the newest one is meant.
	Versions *Requirement

	Export   string   // "" for the one that is named like the import
	Inherits []string // see [fact.Inherits]
}

// dependencyKeys has the keys that belong to each kind of source. The first one tells the kind.
var dependencyKeys = [][]string{{"path"}, {"url", "digest"}, {"component"}, {"version", "registry", "package"}}

// DependencyKeys returns the keys that a dependency may have.
func DependencyKeys() []string { return append(slices.Concat(dependencyKeys...), "export", InheritKey) }

var (
	dependencyName = regexp.MustCompile(`^(?i:[a-z0-9-]+|([a-z0-9-]+:[a-z0-9-]+)(/[a-z0-9-]+)?(@\d+\.\d+\.\d+([-+][\w.+-]+)?)?)$`)
	packageName    = regexp.MustCompile(`^[a-z0-9-]+:[a-z0-9-]+$`)
	exactVersion   = regexp.MustCompile(`^\d+\.\d+\.\d+([-+][\w.+-]+)?$`)
)

// DigestPattern matches the digest of a download, or of a part of an image.
var DigestPattern = regexp.MustCompile(`^sha256:[0-9a-f]{64}$`)

// ReadDependency checks the single values of a dependency, by their keys, and what it inherits:
// true, false, or words of [fact.Inheritable]. For Spin, a version is a [Requirement].
func ReadDependency(name string, at Place, values map[string]string, inherits []string, ofSpin bool) (d Dependency, err error) {
	d = Dependency{
		Name: name, Place: at, Module: values["path"], URL: values["url"], Digest: strings.ToLower(values["digest"]),
		Component: values["component"], Export: values["export"],
	}
	parts := dependencyName.FindStringSubmatch(name)
	if parts == nil {
		return d, errors.New("name the import, as NAMESPACE:PACKAGE/INTERFACE@VERSION; the last two parts are optional")
	}
	if d.Export != "" && parts[1] != "" && parts[2] == "" {
		return d, errors.New("`export` replaces one interface, so add /INTERFACE to the name")
	}
	kind, err := sourceKind(values)
	switch kind {
	case "url":
		err = CheckDownload(d.URL, d.Digest)
	case "version":
		err = d.fromRegistry(values["registry"], cmp.Or(values["package"], parts[1]), values["version"], ofSpin)
	}
	if err != nil {
		return d, err
	}
	d.Inherits, err = readInherits(inherits)
	return d, err
}

func (d *Dependency) fromRegistry(registry, name, version string, ofSpin bool) (err error) {
	if exact, ok := strings.CutPrefix(version, "="); !ofSpin || ok && exactVersion.MatchString(exact) {
		d.Module, err = PackageImage(registry, name, version)
		return err
	}
	if d.Module, err = packageRepository(registry, name); err != nil {
		return err
	}
	d.Versions, err = ParseRequirement(version)
	return err
}

// sourceKind returns the key that says where a dependency comes from.
func sourceKind(values map[string]string) (string, error) {
	n := slices.IndexFunc(dependencyKeys, func(keys []string) bool { return values[keys[0]] != "" })
	if n < 0 {
		return "", errors.New("say where it comes from, with `path`, `url`, `component` or `version`")
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if key != "export" && !slices.Contains(dependencyKeys[n], key) {
			return "", fmt.Errorf("it has both `%s` and `%s`; remove one", dependencyKeys[n][0], key)
		}
	}
	return dependencyKeys[n][0], nil
}

func readInherits(words []string) (inherits []string, err error) {
	for _, word := range words {
		switch normal := strings.ReplaceAll(strings.ToLower(strings.TrimSpace(word)), "-", "_"); {
		case normal == "false":
		case normal == "true":
			inherits = append(inherits, fact.InheritAll)
		case slices.Contains(fact.Inheritable(), normal):
			inherits = append(inherits, normal)
		default:
			return nil, fmt.Errorf("it can't inherit %.40q; write true, or a list of %s", word, strings.Join(fact.Inheritable(), ", "))
		}
	}
	return inherits, nil
}

// CheckDownload returns an error unless a module can be downloaded and checked.
func CheckDownload(address, digest string) error {
	switch u, err := url.Parse(address); {
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "":
		return errors.New("the url must begin with https:// or http://")
	case !DigestPattern.MatchString(digest):
		return errors.New("the digest must be sha256: and 64 hex digits; `sha256sum FILE` prints them")
	}
	return nil
}

// PackageImage returns the image of a package in a registry, as wkg names it.
func PackageImage(registry, name, version string) (string, error) {
	repository, err := packageRepository(registry, name)
	if err != nil {
		return "", err
	}
	tag := strings.TrimPrefix(version, "=")
	if !exactVersion.MatchString(tag) {
		return "", fmt.Errorf("version %.40q: write one exact version, such as 1.2.0", version)
	}
	return repository + ":" + strings.ReplaceAll(tag, "+", "_"), nil
}

func packageRepository(registry, name string) (string, error) {
	switch {
	case registry == "":
		return "", errors.New("add `registry` with the host that has the package; wasmatrix has no default registry")
	case !packageName.MatchString(name):
		return "", fmt.Errorf("package %.80q: write NAMESPACE:NAME, in lower case", name)
	}
	return "oci://" + registry + "/" + strings.Replace(name, ":", "/", 1), nil
}

// dependencies reads those of a component. inheritAll applies to those that say nothing else.
func (p *parser) dependencies(list entry, inheritAll bool) (all []Dependency) {
	if list.value.Kind != yaml.MappingNode {
		p.reject(list.key, "dependencies: must be imports with their components, such as `acme:greet/hello: greeter.wasm`, not %s",
			describe(list.value))
		return nil
	}
	for _, e := range p.entries(list.value, 0) {
		before := len(p.problems)
		values, inherits := p.dependency(e)
		if inherits == nil && inheritAll {
			inherits = []string{"true"}
		}
		d, err := ReadDependency(e.key.Value, p.place(e.key), values, inherits, false)
		if err == nil && d.Component != "" {
			err = errors.New("each component of an app file runs by itself; name the file with `path`")
		}
		if err != nil && len(p.problems) == before {
			p.reject(e.key, "dependency %.80s: %s", e.key.Value, err)
		}
		all = append(all, d)
	}
	return all
}

// dependency reads the values of one. A single value is its path, its image or its version.
func (p *parser) dependency(e entry) (values map[string]string, inherits []string) {
	if e.value.Kind != yaml.MappingNode {
		word := strings.Join(p.read(Setting{Name: e.key.Value}, e.value), "")
		if exactVersion.MatchString(word) {
			return map[string]string{"version": word}, nil
		}
		return map[string]string{"path": word}, nil
	}
	values = map[string]string{}
	for _, field := range p.entries(e.value, 0) {
		switch key := spinKey(field.key.Value); {
		case key == InheritKey:
			inherits = append([]string{}, p.words(Setting{Name: key, Kind: List}, field)...)
		case slices.Contains(DependencyKeys(), key):
			values[key] = strings.Join(p.words(Setting{Name: key}, field), "")
		default:
			p.unknown(field.key, DependencyKeys(), "a dependency has "+strings.Join(DependencyKeys(), ", "))
		}
	}
	return values, inherits
}

func spinKey(key string) string { return strings.ReplaceAll(key, "-", "_") }
