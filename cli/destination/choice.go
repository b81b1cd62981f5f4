package destination

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/cli/flags"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// The names that --addr accepts in place of an address.
const (
	NameLocal = "local" // the node on this host
	NameDev   = "dev"   // the cluster of `wasmatrix dev`
	NameLogin = "login" // the cluster of the last login
)

// onThisHost returns the clusters on this host that a command without --addr may mean.
func onThisHost(last *Session) (all []Destination) {
	dir, err := LocalDir()
	if err != nil {
		return nil
	}
	node, dev := socketOf(NameLocal, dir), socketOf(NameDev, dir)
	hasDev := rpc.Listens(dev)
	// While root's node restarts, its scripts must not reach `dev` instead.
	if rpc.Listens(node) || hasDev && os.Geteuid() == 0 && HasNode(dir) {
		all = append(all, Destination{Addr: node, Name: NameLocal, By: ByHost, Login: last})
	}
	if hasDev {
		all = append(all, Destination{Addr: dev, Name: NameDev, By: ByHost, Login: last})
	}
	return all
}

// named returns the destination for one of the names.
func named(name, token string) (Destination, error) {
	if name == NameLogin {
		last, err := ReadSession()
		if err != nil {
			return Destination{}, err
		}
		if last == nil {
			return Destination{}, rpc.Errorf(rpc.Unauthenticated, "--addr %s: you aren't signed in; use `wasmatrix login ADDRESS`", name)
		}
		to, err := last.Destination()
		if token != "" {
			to, err = Of("", token)
		}
		to.Name, to.By = name, ByAddr
		return to, err
	}
	dir, err := LocalDir()
	if err != nil {
		return Destination{}, fmt.Errorf("--addr %s: %w", name, err)
	}
	addr := socketOf(name, dir)
	if name == NameDev && !rpc.Listens(addr) {
		return Destination{}, rpc.Errorf(rpc.CommunicationFailure, "--addr %s: `wasmatrix dev` doesn't run; start it first", name)
	}
	return Of(addr, token)
}

// Choices returns the different clusters that the command may mean. There is only one if the user
// has named it. A login to a cluster on this host is no further choice.
func (to Destination) Choices(ctx context.Context) []Destination {
	if to.By != ByHost {
		return []Destination{to}
	}
	all := append([]Destination{to}, to.others...)
	all[0].others = nil
	if to.Login == nil || slices.ContainsFunc(all, func(here Destination) bool { return here.hasLogin(ctx) }) {
		return all
	}
	login, err := to.Login.Destination()
	if err != nil { // no command can use this login
		return all
	}
	return append(all, login)
}

// authorityTimeout is how long a node on this host may take to name its cluster. It needs no
// leader for that.
const authorityTimeout = 10 * time.Second

// hasLogin reports whether the node on this host says that it belongs to the cluster of the login.
func (to Destination) hasLogin(ctx context.Context) bool {
	token, err := userToken(to.Login.Token)
	if err != nil {
		return false
	}
	conn, err := rpc.Dial(to.Addr, nil)
	if err != nil {
		return false
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, authorityTimeout)
	defer cancel()
	resp, err := pb.NewAccessServiceClient(conn).GetAuthority(ctx, &pb.GetAuthorityRequest{})
	return err == nil && sha256.Sum256(resp.GetCertificate()) == token.Authority
}

// Describe names one of the choices for the user.
func (to Destination) Describe() string {
	switch to.Name {
	case NameLocal:
		return "the node on this host"
	case NameDev:
		return "the cluster of `wasmatrix dev`"
	}
	return to.Login.String()
}

// HowToChoose tells the user how to name each of the choices.
func HowToChoose(choices []Destination) string {
	var ways []string
	for _, to := range choices {
		ways = append(ways, fmt.Sprintf("--addr %s for %s", to.Name, to.Describe()))
	}
	return "add " + strings.Join(ways, ", or ") + "; WASMATRIX_ADDR takes the same names"
}

// AtOnce is what WhenUsed returns if commands need nothing to use the login.
const AtOnce = "from now on"

// WhenUsed tells the user when commands use a new login.
func (s *Session) WhenUsed(ctx context.Context) string {
	variable := flags.EnvName("addr")
	switch addr := os.Getenv(variable); {
	case addr == NameLogin || NodeAddr(addr) == s.Addr:
		return AtOnce
	case addr != "":
		return "when " + variable + " is not set"
	}
	if here := onThisHost(s); len(here) > 0 && (len(here) > 1 || !here[0].hasLogin(ctx)) {
		return "with --addr " + NameLogin + ", as long as another cluster runs on this host"
	}
	return AtOnce
}
