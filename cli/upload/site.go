package upload

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/agent/static"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/internal/textfile"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// shownRemarks is how many problems of a site are printed.
const shownRemarks = 10

// site is a directory that everybody may download.
type site struct {
	dir      string
	fallback string   // the page for unknown paths, or ""
	private  []string // local paths of files to leave out
	rules    string   // are added to those of its ignoreFile
	extra    *files.Extra
}

// pack packs the site without its private files. It returns an error if the site would publish a
// secret, lose a protection or lack a file.
func (s site) pack(c *client.Client) (*File, error) {
	ignored, err := readIgnored(s.dir, s.rules)
	if err != nil {
		return nil, err
	}
	how := files.Packing{Timeless: true, Public: true, Ignore: ignored.match, Extra: s.extra}
	for _, name := range s.private {
		if info, err := os.Stat(name); err == nil { // what doesn't exist can't be published
			how.Omit = append(how.Omit, info)
		}
	}
	file, packed, err := packDirectory(c, s.dir, how)
	if err != nil {
		return nil, err
	}
	remarks, err := s.review(file, packed, ignored)
	if err != nil {
		CloseAll([]*File{file})
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	if len(packed.Omitted) > 0 {
		c.IO.Remark("these private files of %s are not served: %s", s.dir, someOf(packed.Omitted))
	}
	for _, remark := range s.abridge(remarks) {
		c.IO.Note("%s", remark)
	}
	return file, nil
}

// review opens the packed site as a node will.
func (s site) review(file *File, packed *files.Packed, ignored ignoreRules) (remarks []string, err error) {
	image, err := files.Open(file, file.Size)
	if err != nil {
		return nil, err
	}
	served, err := static.New(image, s.fallback)
	if err != nil {
		return nil, err
	}
	exposed, err := exposedFiles(image, ignored)
	if err != nil {
		return nil, err
	}
	missing, err := missingFiles(image, packed)
	if err != nil {
		return nil, err
	}
	unprotected, err := netlifyProtections(s.dir)
	if err != nil {
		return nil, err
	}
	if faults := slices.Concat(exposed, unprotected, served.Unsupported(), missing); len(faults) > 0 {
		return nil, fmt.Errorf("the site %s can't be published:\n  %s", s.dir, strings.Join(s.abridge(faults), "\n  "))
	}
	return served.Review(), nil
}

func (s site) abridge(problems []string) []string {
	if more := len(problems) - shownRemarks; more > 0 {
		return append(problems[:shownRemarks], fmt.Sprintf("%s has %d more such problems", s.dir, more))
	}
	return problems
}

// missingFiles describes the files that pages would ask for in vain.
func missingFiles(image *files.Image, packed *files.Packed) (faults []string, err error) {
	const copyThem = "; replace them by copies, as `cp -RL` does, or list them in " + ignoreFile
	if len(packed.Outside) > 0 {
		faults = append(faults, "requests can't follow symbolic links out of the directory: "+someOf(packed.Outside)+copyThem)
	}
	if len(packed.IntoHidden) > 0 {
		faults = append(faults, "these links lead to names that begin with a dot, which are not served: "+
			someOf(packed.IntoHidden)+copyThem)
	}
	hidden := slices.DeleteFunc(slices.Clone(packed.Hidden), isNoAsset)
	if len(hidden) == 0 {
		return faults, nil
	}
	for name := range image.Names() {
		if !slices.Contains([]string{".html", ".js", ".mjs", ".css"}, path.Ext(name)) {
			continue
		}
		found, _ := image.Find(name) // the image has named it
		text, err := io.ReadAll(found.Content())
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", name, err)
		}
		if n := slices.IndexFunc(hidden, func(h string) bool { return bytes.Contains(text, []byte("/"+path.Base(h))) }); n >= 0 {
			faults = append(faults, fmt.Sprintf("%s refers to %s, but names that begin with a dot are not served; "+
				"rename it, or list it in %s", name, hidden[n], ignoreFile))
			hidden = slices.Delete(hidden, n, n+1)
		}
	}
	return faults, nil
}

// isNoAsset reports whether a hidden file or directory is surely not for browsers. Bundlers name
// some of their output after pnpm's directory .pnpm, or after routes such as [...slug].
func isNoAsset(name string) bool {
	dir, base := path.Split(name)
	asset := slices.Contains([]string{".js", ".mjs", ".css", ".wasm", ".html", ".woff2", ".ttf", ".svg", ".png"}, path.Ext(base))
	return dir == "" || strings.HasPrefix(base, "._") || !asset && base != ".pnpm"
}

// netlifyProtection matches a line of netlify.toml that asks for a password or a role.
var netlifyProtection = regexp.MustCompile(`(?i)^(?:[^#]*[\s{,.])?["']?(Basic-Auth|Role)["']?\s*=`)

// netlifyProtections describes the protections in the netlify.toml of a site. Builds write a site
// up to two levels below that file.
func netlifyProtections(dir string) (faults []string, err error) {
	for _, up := range []string{".", "..", "../.."} {
		name := filepath.Join(dir, up, "netlify.toml")
		text, err := textfile.Read(name)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) && up != "." {
			continue
		} else if err != nil {
			return nil, err
		}
		for n, line := range strings.Split(string(text), "\n") {
			if m := netlifyProtection.FindStringSubmatch(line); m != nil {
				faults = append(faults, fmt.Sprintf("%s:%d: %s %s", name, n+1, m[1], static.NoProtection))
			}
		}
		break
	}
	return faults, nil
}
