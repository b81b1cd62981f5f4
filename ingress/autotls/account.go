package autotls

import (
	"context"
	"sync"

	"github.com/mholt/acmez/v3/acme"
)

// account is the cluster's account with the authority.
type account struct {
	store store
	email string

	mu sync.Mutex // held during a registration, so that there is only one
}

// storedAccount is what the replicated keys hold about it.
type storedAccount struct {
	Key   []byte `json:"key"` // in PEM
	URL   string `json:"url,omitempty"`
	Email string `json:"email,omitempty"`
}

// open returns the account, and registers it if it is new or the authority has lost it. The key is
// stored first: the authority returns the existing account for a key, so a crash creates no second
// one.
func (a *account) open(ctx context.Context, client *acme.Client, lost bool) (acme.Account, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	var stored storedAccount
	revision, err := a.store.read(ctx, accountKey, &stored)
	if err == nil && revision == 0 {
		if stored.Key, err = newKey(); err == nil {
			err = a.store.write(ctx, accountKey, stored, &revision)
		}
	}
	if err != nil {
		return acme.Account{}, err
	}
	opened := acme.Account{Location: stored.URL, Contact: []string{"mailto:" + a.email}}
	opened.PrivateKey, err = parseKey(stored.Key)
	switch {
	case err != nil:
	case stored.URL == "" || lost:
		opened.Location, opened.TermsOfServiceAgreed = "", true
		opened, err = client.NewAccount(ctx, opened)
		stored.URL = opened.Location
	case stored.Email != a.email:
		_, err = client.UpdateAccount(ctx, opened)
	default:
		return opened, nil
	}
	if err != nil {
		return acme.Account{}, err
	}
	stored.Email = a.email
	return opened, a.store.write(ctx, accountKey, stored, &revision)
}
