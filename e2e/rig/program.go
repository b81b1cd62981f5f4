package rig

import (
	"os/exec"
	"path/filepath"
	"strings"
)

// Program returns the path of a program on the PATH, or of one that `make setup` has installed.
func Program(name string) (string, error) {
	root, err := Root()
	if err != nil {
		return "", err
	}
	tool, _, _ := strings.Cut(name, "-") // ansible-playbook is a part of ansible
	if path, err := exec.LookPath(filepath.Join(root, "bin", ".tools", tool, "bin", name)); err == nil {
		return path, nil
	}
	return exec.LookPath(name)
}
