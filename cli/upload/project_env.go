package upload

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/builder/projectfiles"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/internal/textfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// PeekAtEnvFile reads a file that the user hasn't named. It skips a pipe, with which password
// managers provide such files, because reading one may block.
func PeekAtEnvFile(name string) (map[string]string, error) {
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() {
		return nil, err
	}
	text, err := textfile.Read(name)
	if err != nil {
		return nil, err
	}
	variables, _, err := appfile.ScanEnv(name, bytes.ToValidUTF8(text, []byte("?")))
	return variables, err
}

// replacedEnvFiles returns the withheld files of which a guest gets all variables.
func (p *project) replacedEnvFiles(guest *pb.InstanceSpec) []string {
	if len(guest.GetEnv())+len(guest.GetSecrets()) == 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(p.withheld), func(name string) bool {
		variables, err := PeekAtEnvFile(p.local(name))
		for variable, value := range variables {
			if _, isSet := guest.GetEnv()[variable]; !isSet && value != "" && guest.GetSecrets()[variable] == "" {
				return true
			}
		}
		return err != nil || !projectfiles.HasVariables(name) && (len(variables) == 0 || projectfiles.IsEnvFile(name))
	})
}

// switchedOff returns the lines with which an env file empties the defaults that travel beside it.
// Other lines without a value stay out, because the end of a key in Base64 looks the same.
func (p *project) switchedOff(name string, guest *pb.InstanceSpec) ([]byte, error) {
	variables, err := PeekAtEnvFile(p.local(name))
	if err != nil {
		return nil, err
	}
	var lines []string
	for _, f := range p.own {
		if base := path.Base(f.name); path.Dir(f.name) != path.Dir(name) || !projectfiles.IsEnvDefaults(base) {
			continue
		}
		defaults, err := PeekAtEnvFile(p.local(f.name))
		if err != nil {
			return nil, err
		}
		for variable, value := range variables {
			if value == "" && defaults[variable] != "" && guest.GetEnv()[variable] == "" && guest.GetSecrets()[variable] == "" {
				lines = append(lines, variable+"=\n")
			}
		}
	}
	slices.Sort(lines)
	return []byte(strings.Join(lines, "")), nil
}

// packReplacements packs env files without their values.
func (p *project) packReplacements(c *client.Client, names []string, guest *pb.InstanceSpec) (*File, error) {
	dir, err := os.MkdirTemp("", "wasmatrix-files-*")
	if err != nil {
		return nil, fmt.Errorf("pack the project: %w", err)
	}
	defer func() { _ = os.RemoveAll(dir) }() // it has been packed
	for _, name := range names {
		text, err := p.switchedOff(name, guest)
		name = filepath.Join(dir, name)
		if err := errors.Join(err, os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, text, 0o600)); err != nil {
			return nil, fmt.Errorf("pack the project: %w", err)
		}
	}
	file, _, err := packDirectory(c, dir, files.Packing{Timeless: true})
	return file, err
}
