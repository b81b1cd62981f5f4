//go:build all

package e2e

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

func TestTrafficBetweenHostsContainsNoSecret(t *testing.T) {
	t.Parallel()
	network, err := rig.NewNetwork(t, 3)
	if err != nil {
		t.Skip(err)
	}
	capture, err := network.Capture()
	if err != nil {
		t.Fatal(err)
	}
	c := product.New(t)
	for i, host := range network.Hosts() {
		name := fmt.Sprintf("n%d", i+1)
		flags := []string{"--label", "on=" + name}
		if i > 0 {
			flags = append(flags, "--join", network.Hosts()[0].IP)
		}
		c.NodeOn(name, host).Start(flags...)
	}
	c.WaitFormed(3)
	waitVoters(t, c, 3)
	n1, n2 := c.Get("n1"), c.Get("n2")
	waitProvider(t, n1, "kv", "running")

	// Each secret travels between hosts in another way.
	variable, value, subject, password := rand.Text(), rand.Text(), rand.Text(), rand.Text()
	stored := n1.Run("--name", "stores", "--restart", "never", "--constraint", "on=n2", "--env", "PASSWORD="+variable,
		"--capability", "kv=kv:read,kv:write", caller(t), "--", "set", "key", value, "get", "key")[0].InstanceID
	waitPrinted(t, n1, stored, "get key = "+value, 0)
	worker := n1.Run("--name", "serves", "--constraint", "on=n2", "--capability", "messaging=msg:subscribe", caller(t), "--",
		"serve", subject)[0].InstanceID
	waitPrinted(t, n1, worker, "serve "+subject+" = ", 0)
	asking := n1.Run("--name", "asks", "--constraint", "on=n3", "--capability", "messaging=msg:publish", caller(t), "--",
		"ask", subject, "5")[0].InstanceID
	waitPrinted(t, n1, asking, "ask 4 = 4", 0)
	n1.JSON(&struct{}{}, "provider", "start", "kv", "--id", "unreachable", "--backend", "redis://user:"+password+"@127.0.0.1:1")
	user, err := n1.Token("viewer")
	if err != nil {
		t.Fatal(err)
	}
	if err := n2.CLIAs(user.Reveal(), "ps").Err(); err != nil {
		t.Error(err)
	}

	// This request isn't encrypted, which shows that the capture works.
	plain := rand.Text()
	conn, err := n1.Dial(t.Context(), n2.IP+":7402")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, "GET /healthz?"+plain+" HTTP/1.0\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	rig.Wait(t, "the plain request to be captured", 10*time.Second, func() error {
		_, found := capture.Packets(plain)
		return rig.Want("found", found > 0, true)
	})
	capture.End()

	secrets := map[string]string{
		"a variable of a guest": variable, "a value": value, "a subject of messages": subject, "a provider's password": password,
		"the join token": product.JoinToken[len("wmxjoin-voter-"):], "a user's token": user.Reveal()[len("wmxuser-"):],
	}
	var settings struct{ AuthorityKey []byte }
	if err := json.Unmarshal(readFile(t, filepath.Join(n1.DataDir, "security.json")), &settings); err != nil {
		t.Fatal(err)
	}
	secrets["the authority's key"] = string(settings.AuthorityKey)
	for what, secret := range secrets {
		if secret == "" {
			t.Errorf("%s is empty", what)
		}
		forms := []string{secret}
		if raw, err := base64.RawURLEncoding.DecodeString(secret); err == nil {
			forms = append(forms, string(raw))
		}
		for _, form := range forms {
			if all, found := capture.Packets(form); found > 0 || all < 1000 {
				t.Errorf("%d of %d packets contain %s", found, all, what)
			}
		}
	}
}
