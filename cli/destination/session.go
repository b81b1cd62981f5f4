package destination

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/wasmatrix/wasmatrix/cli/tunnel"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

// Session is what login stores. Other versions of the program read the file, too.
type Session struct {
	Addr  string `json:"addr"`
	Token string `json:"token"`
	// Cluster is the name of the cluster. Older versions didn't store it.
	Cluster string `json:"cluster,omitempty"`
	// Nodes are the addresses of some other nodes, for when the one at Addr is down.
	Nodes []string `json:"nodes,omitempty"`
	// SSH lists the hosts of `cluster up`. If there are any, commands connect through them.
	SSH []tunnel.Host `json:"ssh,omitempty"`
	// DevApps are the apps that `wasmatrix dev` has run since the login. When dev has ended, the user
	// may not expect commands for them to come here.
	DevApps []string `json:"dev_apps,omitempty"`
}

// SessionPath returns the name of the file with the last login.
func SessionPath() (string, error) {
	dir, err := os.UserConfigDir()
	return filepath.Join(dir, "wasmatrix", "login.json"), err
}

// ReadSession returns the last login, or nil.
func ReadSession() (*Session, error) {
	path, err := SessionPath()
	if err != nil {
		return nil, nil //nolint:nilerr // a user without a home directory has never signed in
	}
	raw, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	s := &Session{}
	if err == nil {
		err = json.Unmarshal(raw, s)
	}
	if err != nil {
		return nil, fmt.Errorf("read the last login: %w; sign in again with `wasmatrix login`, or remove %s", err, path)
	}
	return s, nil
}

// Write stores the login for other commands.
func (s *Session) Write() error {
	path, err := SessionPath()
	if err == nil {
		err = os.MkdirAll(filepath.Dir(path), 0o700)
	}
	if err != nil {
		return fmt.Errorf("store the login: %w", err)
	}
	raw, err := json.Marshal(s)
	if err == nil {
		err = atomicfile.Write(path, raw)
	}
	if err != nil {
		return fmt.Errorf("store the login: %w", err)
	}
	return nil
}

// Destination returns the cluster of the login.
func (s *Session) Destination() (Destination, error) {
	token, err := userToken(s.Token)
	return Destination{
		Addr: s.Addr, More: s.Nodes, SSH: s.SSH, By: ByLogin, Name: NameLogin, Login: s, Token: token, signedIn: true,
	}, err
}

// RememberDevApps adds apps to the DevApps of the last login, if there is one.
func RememberDevApps(apps ...string) error {
	return changeDevApps(func(known []string) []string {
		return slices.Compact(slices.Sorted(slices.Values(append(known, apps...))))
	})
}

// ForgetDevApp removes an app from the DevApps of the last login.
func ForgetDevApp(app string) error {
	return changeDevApps(func(known []string) []string {
		return slices.DeleteFunc(known, func(name string) bool { return name == app })
	})
}

func changeDevApps(change func([]string) []string) error {
	s, err := ReadSession()
	if s == nil {
		return err
	}
	apps := change(slices.Clone(s.DevApps))
	if slices.Equal(apps, s.DevApps) {
		return nil
	}
	s.DevApps = apps
	return s.Write()
}

// String names the cluster for the user. Many clusters have the same name, so it adds the address.
func (s *Session) String() string {
	if s.Cluster == "" {
		return "the cluster at " + s.Addr
	}
	return "cluster " + s.Cluster + " at " + s.Addr
}
