package appfile

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/Masterminds/semver/v3"
)

// Requirement is a range of versions as Cargo writes it, such as "1.2", "~1.2.3" or ">=1.2, <1.5".
// Spin takes the newest version of a dependency that meets it.
type Requirement struct {
	text        string
	constraints *semver.Constraints
	// previews has the versions whose prereleases may match, because the text names one of them.
	previews map[string]bool
}

var comparator = regexp.MustCompile(`^(=|[<>]=?|~|\^)? *(\d+\.\d+\.\d+)(-[\w.-]+)?(\+[\w.-]+)?$|` +
	`^(=|[<>]=?|~|\^)? *(\d+(?:\.\d+)?)((?:\.[*xX]){0,2})$`)

// ParseRequirement translates Cargo's rules into those of npm, which package semver has.
func ParseRequirement(text string) (*Requirement, error) {
	r := &Requirement{text: text, previews: map[string]bool{}}
	wrong := fmt.Errorf("version %.40q: write a requirement as for Cargo, such as 1.2, =1.2.0 or \">=1.2, <1.5\"", text)
	var parts []string
	for part := range strings.SplitSeq(text, ",") {
		part = strings.TrimSpace(part)
		m := comparator.FindStringSubmatch(part)
		switch {
		case part == "*", part == "x", part == "X":
			parts = append(parts, ">=0.0.0")
			continue
		case m == nil:
			return nil, wrong
		}
		operator, version, prerelease, wildcard := m[1]+m[5], m[2]+m[6], m[3], m[7]
		switch {
		case operator == "" && wildcard == "":
			operator = "^"
		case operator == "~" && version == "0.0.0": // the library would allow every version
			parts = append(parts, "<0.1.0")
		}
		parts = append(parts, operator+version+prerelease)
		r.previews[version] = r.previews[version] || prerelease != ""
	}
	var err error
	if r.constraints, err = semver.NewConstraint(strings.Join(parts, ", ")); err != nil {
		return nil, wrong
	}
	return r, nil
}

func (r *Requirement) String() string { return r.text }

// Newest returns the tag of the newest version that meets the requirement, or "" if none does.
func (r *Requirement) Newest(tags []string) (tag string) {
	var newest *semver.Version
	for _, candidate := range tags {
		v, err := semver.StrictNewVersion(strings.ReplaceAll(candidate, "_", "+"))
		if err != nil || !r.allows(v) { // tags such as latest are no versions
			continue
		}
		if newest == nil || v.GreaterThan(newest) || v.Equal(newest) && candidate > tag {
			newest, tag = v, candidate
		}
	}
	return tag
}

func (r *Requirement) allows(v *semver.Version) bool {
	if v.Prerelease() != "" && !r.previews[fmt.Sprintf("%d.%d.%d", v.Major(), v.Minor(), v.Patch())] {
		return false
	}
	return r.constraints.Check(v)
}
